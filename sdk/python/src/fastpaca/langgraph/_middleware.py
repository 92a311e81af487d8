"""The window hook for LangChain's create_agent. Only this module needs the package langchain."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse

#: A blocking read of the window.
Read = Callable[[], list[Any]]


class WindowMiddleware(AgentMiddleware[Any, Any]):
    """Gives the model the window in place of all messages. The state keeps all of them."""

    def __init__(
        self,
        prepare: Callable[[list[Any], list[Any]], Read],
        in_worker: Callable[[Read], Awaitable[list[Any]]],
    ) -> None:
        """`prepare` gets the messages of the state, and those of the request."""
        self._prepare = prepare
        self._in_worker = in_worker

    def wrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], ModelResponse[Any]]
    ) -> ModelResponse[Any]:
        read = self._prepare(request.state["messages"], request.messages)
        return handler(request.override(messages=read()))

    async def awrap_model_call(
        self,
        request: ModelRequest[Any],
        handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]],
    ) -> ModelResponse[Any]:
        read = self._prepare(request.state["messages"], request.messages)
        window = await self._in_worker(read)
        return await handler(request.override(messages=window))
