"""The window hook for LangChain's create_agent. Only this module needs the package langchain."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Protocol

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse
from langchain_core.messages import BaseMessage


class WindowSource(Protocol):
    """The part of the saver that the middleware uses."""

    def window(
        self, messages: Sequence[BaseMessage], *, budget_tokens: int | None
    ) -> list[BaseMessage]: ...

    async def awindow(
        self, messages: Sequence[BaseMessage], *, budget_tokens: int | None
    ) -> list[BaseMessage]: ...


class WindowMiddleware(AgentMiddleware[Any, Any]):
    """Gives the model the window in place of all messages. The state keeps all of them."""

    def __init__(self, saver: WindowSource, budget_tokens: int | None) -> None:
        self._saver = saver
        self._budget_tokens = budget_tokens

    def wrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], ModelResponse[Any]]
    ) -> ModelResponse[Any]:
        messages = request.state["messages"]
        window: list[Any] = self._saver.window(messages, budget_tokens=self._budget_tokens)
        return handler(request.override(messages=window))

    async def awrap_model_call(
        self,
        request: ModelRequest[Any],
        handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]],
    ) -> ModelResponse[Any]:
        messages = request.state["messages"]
        window: list[Any] = await self._saver.awindow(messages, budget_tokens=self._budget_tokens)
        return await handler(request.override(messages=window))
