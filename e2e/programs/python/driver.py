"""The part that all drivers in Python share. doc.go describes their commands."""

import asyncio
import json
import runpy
import sys
from collections.abc import Awaitable, Callable
from typing import Any

INSTRUCTIONS = "Answer briefly."


def lookup(sku: str) -> str:
    """Looks up an article."""
    return sku.replace("sku", "result")


def recipe() -> dict[str, Any]:
    """Runs the recipe in the file of the first argument, and returns its variables."""
    return runpy.run_path(sys.argv[1])


def serve(reply_to: Callable[[str, str], Awaitable[str]]) -> None:
    """Prints the reply to each command."""

    async def loop() -> None:
        while line := await asyncio.to_thread(sys.stdin.readline):
            command, text = line.split()
            print(json.dumps(await reply_to(command, text)), flush=True)

    asyncio.run(loop())
