"""Shared by the drivers of TestSameAsOwnMemory, which describes a plot."""

import asyncio
import contextlib
import json
import sys
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any
from urllib.request import urlopen

Fields = dict[str, Any]

OWNER = {"user": "u7"}
TOOLS = ("read", "deploy", "refund")


def execute(words: int) -> str:
    """Works."""
    return "secret" + " word" * words


def redact(value: Any) -> Any:
    return json.loads(json.dumps(value).replace("secret", "XXX"))


async def play_turns(play: Callable[[Fields, Fields], Coroutine[Any, Any, None]]) -> None:
    """Calls `play` with each plot and turn, and cancels it when the user stops."""
    for plot in json.loads(Path(sys.argv[1]).read_text()):
        for turn in plot["turns"]:
            if turn["awaits"]:
                await asyncio.to_thread(urlopen, turn["awaits"], timeout=60)
            task = asyncio.create_task(play(plot, turn))
            if turn["stops"]:
                await asyncio.to_thread(urlopen, plot["model_url"] + "/stalled", timeout=60)
                task.cancel()
            failures = (Exception,) if plot["may_fail"] else ()
            with contextlib.suppress(asyncio.CancelledError, *failures):
                await task
