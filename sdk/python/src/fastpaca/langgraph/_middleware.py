"""The hooks for LangChain's create_agent. Only this module needs the package langchain."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse

from ._caching import REJECTED, has_breakpoint_cache, rejects_breakpoints, with_breakpoints
from ._old_files import OldFiles
from ._thread import Thread

#: A blocking read of the window.
Read = Callable[[], list[Any]]
Handler = Callable[[ModelRequest[Any]], ModelResponse[Any]]
AsyncHandler = Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]]


def model_of(request: ModelRequest[Any]) -> str | None:
    """Returns the name of a request's model, if its class has one."""
    inner = getattr(request.model, "bound", request.model)
    names = (getattr(inner, field, None) for field in ("model_name", "model", "model_id"))
    return next((name for name in names if name and isinstance(name, str)), None)


class OldFilesMiddleware(AgentMiddleware[Any, Any]):
    """Calls the model with cache breakpoints, and again if it rejects those or earlier files.

    It raises the last error. An earlier one may be about an old file, and hide that of the new one.
    """

    def __init__(
        self,
        files_of: Callable[[ModelRequest[Any]], OldFiles | None],
        current_thread: Callable[[], Thread],
        in_worker: Callable[[Callable[[], Any]], Awaitable[Any]],
        is_last: bool,
    ) -> None:
        """`files_of` returns None for a request without old files.

        `is_last` says that no middleware of the application follows.
        """
        self._files_of = files_of
        self._current_thread = current_thread
        self._in_worker = in_worker
        self._is_last = is_last

    def wrap_model_call(self, request: ModelRequest[Any], handler: Handler) -> ModelResponse[Any]:
        files = self._files_of(request)
        if files is None:
            return self._call(request, handler)
        files.start()
        while True:
            try:
                response = self._call(request.override(messages=files.messages()), handler)
            except Exception as error:
                if not files.blame(error):
                    raise
            else:
                files.note_success()
                return response

    async def awrap_model_call(
        self, request: ModelRequest[Any], handler: AsyncHandler
    ) -> ModelResponse[Any]:
        files = self._files_of(request)
        if files is None:
            return await self._acall(request, handler)
        await self._in_worker(files.start)
        while True:
            try:
                response = await self._acall(request.override(messages=files.messages()), handler)
            except Exception as error:
                if not await self._in_worker(partial(files.blame, error)):
                    raise
            else:
                files.note_success()
                return response

    def _call(self, request: ModelRequest[Any], handler: Handler) -> ModelResponse[Any]:
        marked = self._with_breakpoints(request)
        try:
            return handler(marked)
        except Exception as error:
            if marked is request or not rejects_breakpoints(error):
                raise
        response = handler(request)
        self._warn()
        return response

    async def _acall(self, request: ModelRequest[Any], handler: AsyncHandler) -> ModelResponse[Any]:
        marked = self._with_breakpoints(request)
        try:
            return await handler(marked)
        except Exception as error:
            if marked is request or not rejects_breakpoints(error):
                raise
        response = await handler(request)
        self._warn()
        return response

    def _with_breakpoints(self, request: ModelRequest[Any]) -> ModelRequest[Any]:
        model = model_of(request) or ""
        if not has_breakpoint_cache(model):
            return request
        record = self._current_thread().turn_record or {}
        return with_breakpoints(request, model, record, self._is_last)

    def _warn(self) -> None:
        self._current_thread().context._core._transport.warnings.once(REJECTED)


class WindowMiddleware(AgentMiddleware[Any, Any]):
    """Gives the model the window in place of all messages. The state keeps all of them."""

    def __init__(
        self,
        prepare: Callable[[ModelRequest[Any]], Read],
        in_worker: Callable[[Read], Awaitable[list[Any]]],
        inner: OldFilesMiddleware | None,
    ) -> None:
        """`inner` is for an agent that has no such middleware of its own."""
        self._prepare = prepare
        self._in_worker = in_worker
        self._inner = inner

    def wrap_model_call(self, request: ModelRequest[Any], handler: Handler) -> ModelResponse[Any]:
        read = self._prepare(request)
        request = request.override(messages=read())
        if self._inner:
            return self._inner.wrap_model_call(request, handler)
        return handler(request)

    async def awrap_model_call(
        self, request: ModelRequest[Any], handler: AsyncHandler
    ) -> ModelResponse[Any]:
        read = self._prepare(request)
        request = request.override(messages=await self._in_worker(read))
        if self._inner:
            return await self._inner.awrap_model_call(request, handler)
        return await handler(request)
