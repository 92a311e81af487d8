"""The servers of the tests. e2e/script starts them, and tells where they are."""

import contextlib
import faulthandler
import json
import os
import socket
import threading
import urllib.error
import urllib.request

URLS = os.environ["FASTPACA_URLS"].split(",")
CONTROL = os.environ["FASTPACA_CONTROL"]

# A test that hangs says where. The limit is for all tests of a process, on a busy machine.
faulthandler.dump_traceback_later(float(os.environ.get("FASTPACA_TEST_LIMIT", 600)), exit=True)


def control(command, node=None):
    """Starts or kills a node, or all."""
    of = "" if node is None else f"?node={node}"
    asked = urllib.request.Request(
        f"{CONTROL}/{command}{of}", b"null", {"Content-Type": "application/json"}
    )
    try:
        with urllib.request.urlopen(asked, timeout=90) as answer:
            answer.read()
    except urllib.error.HTTPError as error:
        raise RuntimeError(f"{command} {node}: {error.read().decode()}") from None


def hello(answer, status="200 OK", *headers):
    """An answer with this JSON."""
    body = json.dumps(answer).encode()
    lines = [f"HTTP/1.1 {status}", f"Content-Length: {len(body)}", *headers, "", ""]
    return "\r\n".join(lines).encode() + body


class Scripted:
    """A server that gives one prepared answer to each request, and then closes the connection."""

    def __init__(self, *answers):
        self.answers = list(answers)
        self.requests = []
        self.connections = 0
        self._socket = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._socket.getsockname()[1]}"
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        while self.answers:
            try:
                connection, _ = self._socket.accept()
            except OSError:
                return
            self.connections += 1
            # A client that leaves with unread bytes resets the connection.
            with connection, contextlib.suppress(ConnectionError):
                self._answer(connection)

    def _answer(self, connection):
        data = b""
        while self.answers:
            while b"\r\n\r\n" not in data:
                piece = connection.recv(65536)
                if not piece:
                    return
                data += piece
            head, _, data = data.partition(b"\r\n\r\n")
            fields = dict(line.lower().split(": ", 1) for line in head.decode().split("\r\n")[1:])
            length = int(fields.get("content-length", 0))
            while len(data) < length:
                data += connection.recv(65536)
            self.requests.append((head.decode(), data[:length]))
            data = data[length:]
            answer = self.answers.pop(0)
            for piece in answer if isinstance(answer, list) else [answer]:
                if piece is None:
                    return
                connection.sendall(piece)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._socket.close()


class Crowd:
    """A server that gives the same answer to all requests, on any number of connections."""

    def __init__(self, answer):
        self.connections = 0
        self._answer = answer
        self._socket = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._socket.getsockname()[1]}"
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        while True:
            try:
                connection, _ = self._socket.accept()
            except OSError:
                return
            self.connections += 1
            threading.Thread(target=self._talk, args=[connection], daemon=True).start()

    def _talk(self, connection):
        with connection:
            while connection.recv(65536):  # a request without a body comes in one piece
                connection.sendall(self._answer)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._socket.close()


class Tunnel:
    """A proxy that connects every CONNECT to the same server."""

    def __init__(self, host, port):
        self.targets = []
        self._to = (host, port)
        self._socket = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._socket.getsockname()[1]}"
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        while True:
            try:
                near, _ = self._socket.accept()
            except OSError:
                return
            self.targets.append(near.recv(65536).decode().split()[1])
            far = socket.create_connection(self._to)
            near.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
            for pair in ((near, far), (far, near)):
                threading.Thread(target=self._copy, args=pair, daemon=True).start()

    def _copy(self, source, to):
        try:
            while data := source.recv(65536):
                to.sendall(data)
        except OSError:
            pass
        source.close()
        to.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._socket.close()
