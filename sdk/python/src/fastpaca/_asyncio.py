"""The network of the asyncio client: httpx, and tasks for background work."""

from __future__ import annotations

import asyncio
import contextlib
import os
import ssl
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Any, cast

import httpx

from ._network import ONE_CONNECTION, PROBE_AFTER, Connection, Job, Probe, Sleeper

#: Tasks that close discarded connections. An event loop holds only weak references to tasks.
_closing: set[asyncio.Task[None]] = set()


async def _probe_during(sending: asyncio.Task[httpx.Response], probe: Probe) -> None:
    while not sending.done():
        await asyncio.sleep(PROBE_AFTER)
        await probe()


class _Connection:
    def __init__(self, tls: ssl.SSLContext, proxy: httpx.Proxy | None) -> None:
        self._transport = httpx.AsyncHTTPTransport(verify=tls, proxy=proxy, limits=ONE_CONNECTION)
        self._loop = asyncio.get_running_loop()
        self._process = os.getpid()
        self._body: AsyncGenerator[bytes, None] | None = None
        self._reading: asyncio.Task[bytes] | None = None

    async def send(self, request: httpx.Request, probe: Probe | None = None) -> httpx.Response:
        if probe is None:
            return await self._send(request)
        sending = self._loop.create_task(self._send(request))
        probing = self._loop.create_task(_probe_during(sending, probe))
        try:
            await asyncio.wait([sending, probing], return_when=asyncio.FIRST_COMPLETED)
            if not sending.done():
                await probing  # raises its error
            return sending.result()
        finally:
            sending.cancel()
            probing.cancel()
            await asyncio.gather(sending, probing, return_exceptions=True)

    async def _send(self, request: httpx.Request) -> httpx.Response:
        response = await self._transport.handle_async_request(request)
        self._body = cast("AsyncGenerator[bytes, None]", response.aiter_bytes())
        return response

    async def read_all(self, check: Callable[[], object]) -> bytes:
        assert self._body is not None
        pieces = []
        async for piece in self._body:
            pieces.append(piece)
            check()
        return b"".join(pieces)

    async def read(self) -> bytes:
        # httpx drops the connection when a read is cancelled. In a task of its own the read
        # outlives the caller's cancellation, so wait_for(anext(events), 1) can poll a stream.
        if self._reading is None:
            self._reading = self._loop.create_task(self._next_piece())
        reading = self._reading
        await asyncio.wait([reading])
        self._reading = None
        return b"" if reading.cancelled() else reading.result()

    async def _next_piece(self) -> bytes:
        assert self._body is not None
        try:
            return await anext(self._body, b"")
        except (httpx.HTTPError, OSError):
            return b""  # the caller may be gone, and reconnects after any end of a stream

    def interrupt(self) -> None:
        if self._reading is not None:
            self._reading.cancel()

    async def close(self) -> None:
        if (reading := self._reading) is not None:
            reading.cancel()
            await asyncio.wait([reading])
        if self._body is not None:
            await self._body.aclose()
        await self._transport.aclose()

    def discard(self) -> None:
        if self._process == os.getpid():
            # If the loop is closed, the garbage collector closes the socket.
            with contextlib.suppress(RuntimeError):
                self._loop.call_soon_threadsafe(self._close_soon)

    def _close_soon(self) -> None:
        task = self._loop.create_task(self.close())
        _closing.add(task)
        task.add_done_callback(_closing.discard)


class _Sleeper:
    def __init__(self) -> None:
        self._woken = asyncio.Event()

    def wake(self) -> None:
        self._woken.set()

    async def pause(self, seconds: float) -> None:
        timer = asyncio.get_running_loop().call_later(seconds, self._woken.set)
        try:
            await self._woken.wait()
        finally:
            timer.cancel()
        self._woken.clear()


class _Task(_Sleeper):
    def __init__(self, work: Callable[[Job], Coroutine[Any, Any, None]]) -> None:
        super().__init__()
        self._task = asyncio.create_task(work(self))

    async def join(self, seconds: float) -> None:
        if not self._task.done():  # its event loop may be closed by now
            await asyncio.wait([self._task], timeout=seconds)

    async def stop(self, seconds: float) -> None:
        self._task.cancel()
        await self.join(seconds)


class Asyncio:
    def owner(self) -> tuple[int, asyncio.AbstractEventLoop]:
        return os.getpid(), asyncio.get_running_loop()

    def lives(self, owner: object) -> bool:
        assert isinstance(owner, tuple)
        process, loop = owner
        return process == os.getpid() and not loop.is_closed()

    def connection(self, tls: ssl.SSLContext, proxy: httpx.Proxy | None) -> Connection:
        return _Connection(tls, proxy)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def sleeper(self) -> Sleeper:
        return _Sleeper()

    def start(self, work: Callable[[Job], Coroutine[Any, Any, None]]) -> Job:
        return _Task(work)
