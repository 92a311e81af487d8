"""Makes the calls of the transport cases that all clients share (RunForking in e2e/transport).

Usage: python transport.py blocking|asyncio
"""

import asyncio
import json
import os
import sys

from fastpaca import AsyncClient, Client, FastpacaError


def call(name: str, timeout_ms: str, clients: str) -> str:
    timeout = int(timeout_ms) / 1000
    arguments = [{"role": "user", "content": "hi"}] if name == "append" else []

    async def native() -> None:
        async with AsyncClient(timeout=timeout) as client:
            await getattr(client.context("c"), name)(*arguments)

    try:
        for _ in range(int(clients)):
            if sys.argv[1] == "asyncio":
                asyncio.run(native())
            else:
                getattr(Client(timeout=timeout).context("c"), name)(*arguments)
    except FastpacaError as error:
        return f"error: {error}"
    return "ok"


for line in sys.stdin:
    case = json.loads(line)
    if os.fork() == 0:
        os.environ.update(entry.split("=", 1) for entry in case["env"])
        print(json.dumps(call(*case["args"])), flush=True)
        os._exit(0)
    _, status = os.wait()
    if status != 0:
        print(json.dumps(f"the call has ended with status {status}"), flush=True)
