"""The Python application of the benchmark of turns. ../doc.go describes its protocol."""

import json
import sys
import time
from collections.abc import Callable
from typing import Any

import fastpaca

Messages = list[dict[str, Any]]
# Stores messages in a chat, and returns the window for a budget.
Turn = Callable[[str, Messages, int], Messages]
# Makes the request for a chat's window, and returns its messages and bytes if it knows them.
Send = Callable[[str, Messages], tuple[int, int]]


def open_store(store: str, address: str) -> Turn:
    if store in ("redis", "kept"):
        from rival import Rival  # the other rows run without its packages

        return Rival(address, keeps_windows=store == "kept").turn
    if store == "gateway":
        return lambda _chat, messages, _budget: messages
    if store != "fastpaca":
        raise ValueError(f"unknown store {store}")
    client = fastpaca.Client("http://" + address)

    def turn(chat: str, messages: Messages, _budget: int) -> Messages:
        window: Messages = client.context(chat).turn(messages, format="openai")["messages"]
        return window

    return turn


def serialize(_chat: str, window: Messages) -> tuple[int, int]:
    """Encodes the request as httpx does for the providers' SDKs."""
    request = {"model": "m", "messages": window}
    body = json.dumps(request, ensure_ascii=False, separators=(",", ":")).encode()
    return len(window), len(body)


def open_sdk(argument: str, base_url: str, is_gateway: bool) -> Send:
    import openai  # the other rows do not carry its objects through their garbage collections

    create: Any = openai.OpenAI(base_url=base_url, api_key="unused").chat.completions.create

    def send(chat: str, window: Messages) -> tuple[int, int]:
        if is_gateway:
            headers = {"X-Fastpaca-Context": chat, "X-Fastpaca-History": "append"}
            create(model="m", messages=window, extra_headers=headers)
        elif argument == "extra_body":
            create(model="m", messages=[], extra_body={"messages": window})
        else:
            create(model="m", messages=window)
        return 0, 0

    return send


def take(batch: dict[str, Any], turn: Turn, send: Send) -> dict[str, float]:
    all_messages = all_bytes = 0
    before = time.process_time()
    for each in batch["turns"]:
        window = turn(each["chat"], each["messages"], batch["budget"])
        messages, size = send(each["chat"], window)
        all_messages += messages
        all_bytes += size
    return {"cpu": time.process_time() - before, "messages": all_messages, "bytes": all_bytes}


def main(store: str, address: str, argument: str = "", base_url: str = "") -> None:
    turn = open_store(store, address)
    send = open_sdk(argument, base_url, store == "gateway") if argument else serialize
    for line in sys.stdin.buffer:
        print(json.dumps(take(json.loads(line), turn, send)), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
