"""The window hook for LangChain's create_agent. Only this module needs the package langchain."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse

if TYPE_CHECKING:
    from .._adapters import Limit
    from ._saver import FastpacaSaver


class WindowMiddleware(AgentMiddleware[Any, Any]):
    """Gives the model the window in place of all messages. The state keeps all of them."""

    def __init__(self, saver: FastpacaSaver, limit: Limit) -> None:
        self._saver = saver
        self._limit = limit

    def wrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], ModelResponse[Any]]
    ) -> ModelResponse[Any]:
        read = self._prepare(request)
        return handler(request.override(messages=read()))

    async def awrap_model_call(
        self,
        request: ModelRequest[Any],
        handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]],
    ) -> ModelResponse[Any]:
        window = await self._saver._in_worker(self._prepare(request))
        return await handler(request.override(messages=window))

    def _prepare(self, request: ModelRequest[Any]) -> Callable[[], list[Any]]:
        state = request.state["messages"]
        return self._saver._prepare_window(state, None, self._limit, request.messages)
