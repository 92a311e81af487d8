"""Answers that people see while they are written."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Mapping
from typing import Any

from ._json import plain
from ._network import Job
from ._request import request
from ._transport import Transport
from .errors import FastpacaError
from .types import Appended, NewMessage

#: After so many seconds without a call of its writer the server gives a draft up.
TTL = 30.0
#: How long the end of a draft may wait for a call under way.
STOP = 2.0

Append = Callable[..., Coroutine[Any, Any, Appended]]


class AsyncDraft:
    """An answer that is being written. Leave its block without `end`, and it is given up.

    `write` never waits: what comes while a call is under way goes with the next one. An answer does
    not fail with its draft, which is only a preview. `error` has the last failure.
    """

    def __init__(
        self, transport: Transport, path: str, key: str, timeout: float, append: Append
    ) -> None:
        self.key = key
        self.error: FastpacaError | None = None
        self._transport = transport
        self._path = path
        self._timeout = timeout
        self._append = append
        self._text: list[str] = []
        self._bytes = bytearray()
        self._chunks: list[Mapping[str, object]] = []
        self._offset = 0  # bytes or chunks that the server has
        self._job: Job | None = None
        self._stopped = False
        self._ended = False

    @property
    def text(self) -> str:
        """All that was written so far."""
        return "".join(self._text)

    @property
    def stopped(self) -> bool:
        """Whether somebody stopped the answer. End the model's call, and then the draft."""
        return self._stopped

    def write(self, piece: str | Mapping[str, object]) -> bool:
        """Adds text, or a chunk of the AI SDK's UI message stream. False: see `stopped`."""
        if self._ended:
            raise ValueError("the draft has ended; begin a new one")
        if isinstance(piece, str):
            self._text.append(piece)
            self._bytes += piece.encode(errors="replace")
        else:
            self._chunks.append(plain(piece))  # raises here, not in the background job
        if self._bytes and self._chunks:
            raise ValueError("a draft has either text or chunks; write only one kind")
        if self._job is None:
            self._job = self._transport.pool.network.start(self._send_all)
        self._job.wake()
        return not self._stopped

    async def end(
        self,
        message: NewMessage | None = None,
        *,
        if_version: int | None = None,
        record: Mapping[str, object] | None = None,
    ) -> Appended:
        """Appends the finished message, which takes the draft's place. Default: the text

        `if_version` and `record` are as for `append`. After a conflict you may call `end` again.
        """
        if message is None:
            if self._chunks:
                raise ValueError("pass the message that the chunks have become")
            message = {"role": "assistant", "content": self.text}
        self._ended = True
        if self._job is not None:
            self._job.wake()
        return await self._append(message, key=self.key, if_version=if_version, record=record)

    async def discard(self) -> None:
        """Gives the draft up. Pages take it away."""
        if self._ended:
            return
        self._ended = True
        if self._job is None:
            return
        await self._job.stop(STOP)
        try:
            for _ in range(2):  # a call that was cut off may have moved the offset
                if await self._send({}, ttl_ms=1, timeout=STOP):
                    return
        except FastpacaError as error:
            self.error = error  # the server gives it up by itself, a little later

    async def __aenter__(self) -> AsyncDraft:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.discard()

    async def _send_all(self, job: Job) -> None:
        """Sends what is new, until the draft ends. Without anything new it says that it lives."""
        while not (self._ended or self._stopped):
            piece = self._piece()
            try:
                if await self._send(piece, int(TTL * 1000), self._timeout) and not self._piece():
                    await job.pause(TTL / 3)
            except FastpacaError as error:
                self.error = error
                if error.status in (400, 401, 403, 404, 409, 413):  # also the next piece would fail
                    return
                await job.pause(1)

    def _piece(self) -> dict[str, object]:
        if self._chunks:
            chunks = self._chunks[self._offset :]
            return {"chunks": chunks} if chunks else {}
        text = bytes(self._bytes[self._offset :]).decode(errors="replace")
        return {"text": text} if text else {}

    async def _send(self, piece: dict[str, object], ttl_ms: int, timeout: float) -> bool:
        """Posts a piece. Returns False if the server's offset was another one: send again."""
        body = {"offset": self._offset, "ttl_ms": ttl_ms, **piece}
        try:
            sent = request("POST", self._path, body=body)
            state = await self._transport.call(sent, timeout, "offset")
        except FastpacaError as error:
            if error.code == "draft_ended":
                self._stopped = not self._ended
                return True
            if error.code != "conflict" or error.offset is None:
                raise
            self._offset = error.offset  # a new leader has nothing of the text
            return False
        self._offset = state["offset"]
        return True
