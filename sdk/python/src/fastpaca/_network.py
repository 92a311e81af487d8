"""What the client needs from its I/O model: HTTP connections, sleep and background work.

There are two implementations, `_blocking` and `_asyncio`, both on httpx. The rest of the package
is written once, as coroutines over these protocols. With the blocking network a coroutine never
suspends, so `run` takes it from start to end in one step.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Coroutine
from typing import Any, Protocol, TypeVar

import httpx

T = TypeVar("T")

#: Each httpx transport holds one connection (see `_pool.Pool`). It stays open until the server
#: closes it; httpx notices that before it sends the next request.
ONE_CONNECTION = httpx.Limits(max_connections=1, keepalive_expiry=None)

#: The seconds of silence after which a call tests whether its node lives.
PROBE_AFTER = 1.0
Probe = Callable[[], Coroutine[Any, Any, None]]


class Connection(Protocol):
    """An HTTP connection that carries one request at a time, and reconnects when necessary."""

    async def send(self, request: httpx.Request, probe: Probe | None = None) -> httpx.Response:
        """Sends a request and returns the response, whose body is still unread.

        Calls `probe` after each PROBE_AFTER of silence, and gives up if that raises.
        """

    async def read_all(self, check: Callable[[], object]) -> bytes:
        """Returns the whole body. Calls `check`, which may raise, after each piece."""

    async def read(self) -> bytes:
        """Returns the next piece of a streamed body, or b"" at its end."""

    def interrupt(self) -> None:
        """Ends a `read` that is waiting in another thread or task."""

    async def close(self) -> None: ...

    def discard(self) -> None:
        """Closes the connection without waiting: for finalizers, and from other event loops."""


class Sleeper(Protocol):
    """A wait that another thread or task can end."""

    def wake(self) -> None:
        """Ends the current or next `pause`."""

    async def pause(self, seconds: float) -> None: ...


class Job(Sleeper, Protocol):
    """A coroutine that runs in the background."""

    async def join(self, seconds: float) -> None:
        """Waits at most this long for the job to end."""

    async def stop(self, seconds: float) -> None:
        """Cancels the job or, if it cannot be cancelled, waits this long for it to end."""


class Network(Protocol):
    def owner(self) -> object:
        """Returns the process or event loop that new connections belong to."""

    def lives(self, owner: object) -> bool:
        """Reports whether a different owner may still use its connections."""

    def connection(self, tls: ssl.SSLContext, proxy: httpx.Proxy | None) -> Connection: ...

    async def sleep(self, seconds: float) -> None: ...

    def sleeper(self) -> Sleeper: ...

    def start(self, work: Callable[[Job], Coroutine[Any, Any, None]]) -> Job: ...


def run(call: Coroutine[Any, Any, T]) -> T:
    """Returns the result of a coroutine over the blocking network."""
    try:
        call.send(None)
    except StopIteration as done:
        result: T = done.value
        return result
    call.close()
    raise RuntimeError("a coroutine of the asyncio client was run by the blocking one")
