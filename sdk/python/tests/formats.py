"""One chat with an image and a tool step in each format, and the facts that it states."""

import json
import re
from pathlib import Path

_FILE = json.loads((Path(__file__).parents[3] / "e2e" / "conformance" / "formats.json").read_text())
CHATS: dict[str, list[dict]] = _FILE["chats"]
FACTS: list[str] = _FILE["facts"]


def result(output: str) -> str:
    """Returns the fact of a tool's result. Gemini's are objects."""
    return "result: " + re.sub(r'^{"output": ?"(.*)"}$', r"\1", output)


def call(name: str, arguments: object) -> str:
    return f"call: {name} {json.dumps(arguments, separators=(',', ':'))}"
