"""An application on a framework. The package apps describes its arguments, input and output."""

import importlib
import json
import sys
import time
from typing import Any

from script import Ask, Exchange, Script


def size_of(value: Any) -> int:
    """Returns the characters of the texts in a window, in either framework's format."""
    if value is None:
        return 0
    if isinstance(value, str):
        return len(value)
    if isinstance(value, list):
        return sum(map(size_of, value))
    if isinstance(value, dict):
        return size_of(value.get("content") or value.get("text") or value.get("output"))
    return size_of(value.content)


def play(scene: dict[str, Any], script: Script, ask: Ask) -> dict[str, Any]:
    exchanges = [Exchange(**exchange) for exchange in scene["exchanges"]]
    windows = []
    before = time.process_time()
    for exchange in exchanges:
        script.begin(exchange, scene["budget"])
        ask(scene["chat"], exchange.question)
        windows.append(script.windows)
    cpu = time.process_time() - before
    return {"cpu": cpu, "windows": [[size_of(window) for window in calls] for calls in windows]}


def main() -> None:
    framework, store, address = sys.argv[1:]
    script = Script()
    # Each framework has its own environment, which lacks the other.
    ask = importlib.import_module(f"on_{framework}").connect(store, address, script)
    for line in sys.stdin:
        print(json.dumps(play(json.loads(line), script, ask)), flush=True)


main()
