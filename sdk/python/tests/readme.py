"""Runs the code blocks of README.md as printed, and compares their output with the text blocks.

Usage: python readme.py README.md core|openai

Only one environment has OpenAI's SDK, so each section belongs to one of these groups.
Models are served by a mock of OpenAI's API, which checks that each turn sees the earlier ones.
"""

import contextlib
import io
import json
import os
import re
import sys
import threading
import warnings
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import fastpaca

prompts = []


class Model(BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        prompts.append(request["messages"])
        message = {"role": "assistant", "content": "Yes."}
        choices = [{"index": 0, "finish_reason": "stop", "message": message}]
        reply = {"id": f"id_{len(prompts)}", "model": request["model"], "choices": choices}
        body = json.dumps(reply).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def group_of(section):
    heading = section.partition("\n")[0]
    return "openai" if "OpenAI" in heading else "core"


def run(code, names):
    prompts.clear()
    with contextlib.redirect_stdout(io.StringIO()) as out:
        exec(code, names)
    roles = [[message["role"] for message in prompt] for prompt in prompts]
    expected = [["user", "assistant"] * turn + ["user"] for turn in range(3 if prompts else 0)]
    assert roles == expected, f"the model got {prompts} from\n{code}"
    return out.getvalue()


def main(path, group):
    model = ThreadingHTTPServer(("127.0.0.1", 0), Model)
    threading.Thread(target=model.serve_forever, daemon=True).start()
    os.environ["OPENAI_BASE_URL"] = f"http://127.0.0.1:{model.server_port}/v1"
    os.environ["OPENAI_API_KEY"] = "mock"
    warnings.simplefilter("error", fastpaca.FastpacaWarning)

    sections = Path(path).read_text(encoding="utf-8").split("\n## ")
    text = "\n".join(section for section in sections if group_of(section) == group)
    names, printed, compared = {}, "", 0
    for kind, block in re.findall(r"^```(\w*)\n(.*?)^```$", text, re.DOTALL | re.MULTILINE):
        assert kind in ("python", "text", "sh"), f"nothing runs a block of the kind {kind!r}"
        if kind == "python":
            printed += run(block, names)
        elif kind == "text":
            assert printed == block, f"README.md shows\n{block}\nbut its program prints\n{printed}"
            printed, compared = "", compared + 1
    assert not printed, f"README.md does not show the output\n{printed}"
    print(compared, "outputs match, with", Path(fastpaca.__file__).parent)


main(*sys.argv[1:])
