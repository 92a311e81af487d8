"""The network of the blocking client: httpx, and threads for background work."""

from __future__ import annotations

import contextlib
import functools
import os
import socket
import ssl
import threading
import time
import weakref
from collections.abc import Callable, Coroutine, Iterator
from typing import Any

import httpcore
import httpx

from ._network import ONE_CONNECTION, PROBE_AFTER, Connection, Job, Probe, Sleeper, run
from ._nodes import PROBE_TIMEOUT

#: A timeout of 0 would make a socket non-blocking.
_LEAST_TIMEOUT = 0.001


def _disable_nagle(event: str, info: dict[str, Any]) -> None:
    """Sets TCP_NODELAY on each new socket, as a trace callback of httpcore.

    httpcore before 0.17.2 does not, so a request's body waits 40 ms for the ACK of its headers.
    """
    if event.endswith(".connect_tcp.complete"):
        connected: socket.socket = info["return_value"].get_extra_info("socket")
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


class _Watch:
    """Probes a silent node on the caller's thread, so that a call needs no second one."""

    def __init__(self) -> None:
        self.probe: Probe | None = None  # of the request that waits for its response

    def trace(self, event: str, info: dict[str, Any]) -> None:
        """Takes over the reads of each new stream, as a trace callback of httpcore.

        httpcore closes a connection after a timeout, so the wait has to be divided below it.
        """
        _disable_nagle(event, info)
        if event.endswith((".connect_tcp.complete", ".start_tls.complete")):
            stream = info["return_value"]
            # A cycle would keep the socket of a forgotten connection open.
            read = functools.partial(type(stream).read, weakref.proxy(stream))
            stream.read = functools.partial(self._read, read)

    def _read(
        self, read: Callable[..., bytes], max_bytes: int, timeout: float | None = None
    ) -> bytes:
        if self.probe is None or timeout is None:
            return read(max_bytes, timeout)
        end = time.monotonic() + timeout
        while end - time.monotonic() > PROBE_AFTER + PROBE_TIMEOUT:
            with contextlib.suppress(httpcore.ReadTimeout):
                return read(max_bytes, PROBE_AFTER)
            run(self.probe())
        return read(max_bytes, max(end - time.monotonic(), _LEAST_TIMEOUT))


class _Connection:
    def __init__(self, tls: ssl.SSLContext, proxy: httpx.Proxy | None) -> None:
        self._transport = httpx.HTTPTransport(verify=tls, proxy=proxy, limits=ONE_CONNECTION)
        self._body: Iterator[bytes] = iter(())
        self._socket: socket.socket | None = None
        self._watch = _Watch()

    async def send(self, request: httpx.Request, probe: Probe | None = None) -> httpx.Response:
        timeouts = request.extensions["timeout"]
        connect = timeouts["connect"]
        if probe is not None and connect > PROBE_AFTER + PROBE_TIMEOUT:
            # Connecting cannot be resumed, but nothing has been sent, so it can start again.
            end = time.monotonic() + connect
            timeouts["connect"] = PROBE_AFTER
            with contextlib.suppress(httpx.ConnectTimeout):
                return self._send(request, probe)
            await probe()
            timeouts["connect"] = max(end - time.monotonic(), _LEAST_TIMEOUT)
        return self._send(request, probe)

    def _send(self, request: httpx.Request, probe: Probe | None) -> httpx.Response:
        request.extensions["trace"] = self._watch.trace
        self._watch.probe = probe
        try:
            response = self._transport.handle_request(request)
        finally:
            self._watch.probe = None
        self._body = response.iter_bytes()
        if stream := response.extensions.get("network_stream"):
            self._socket = stream.get_extra_info("socket")
        return response

    async def read_all(self, check: Callable[[], object]) -> bytes:
        pieces = []
        for piece in self._body:
            pieces.append(piece)
            check()
        return b"".join(pieces)

    async def read(self) -> bytes:
        return next(self._body, b"")

    def interrupt(self) -> None:
        # Closing a socket does not wake a thread that is blocked in recv; shutdown does.
        if self._socket is not None:
            with contextlib.suppress(OSError):  # already closed
                self._socket.shutdown(socket.SHUT_RDWR)

    async def close(self) -> None:
        self.discard()

    def discard(self) -> None:
        self._transport.close()


class _Sleeper:
    def __init__(self) -> None:
        self._woken = threading.Event()

    def wake(self) -> None:
        self._woken.set()

    async def pause(self, seconds: float) -> None:
        self._woken.wait(seconds)
        self._woken.clear()


class _Thread(_Sleeper):
    def __init__(self, work: Callable[[Job], Coroutine[Any, Any, None]]) -> None:
        super().__init__()
        self._thread = threading.Thread(target=self._run, args=[work], name="fastpaca", daemon=True)
        self._thread.start()

    def _run(self, work: Callable[[Job], Coroutine[Any, Any, None]]) -> None:
        run(work(self))

    async def join(self, seconds: float) -> None:
        self._thread.join(seconds)

    async def stop(self, seconds: float) -> None:
        self._woken.set()
        await self.join(seconds)


class Blocking:
    def owner(self) -> object:
        return os.getpid()

    def lives(self, owner: object) -> bool:
        return False  # it is the process before a fork

    def connection(self, tls: ssl.SSLContext, proxy: httpx.Proxy | None) -> Connection:
        return _Connection(tls, proxy)

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def sleeper(self) -> Sleeper:
        return _Sleeper()

    def start(self, work: Callable[[Job], Coroutine[Any, Any, None]]) -> Job:
        return _Thread(work)
