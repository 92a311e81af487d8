"""Returns the window of a thread as LangChain messages."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain
from typing import Any

from langchain_core.messages import BaseMessage

from .._adapters import window_of
from .._fit import Kind, Measure, estimate, fit
from .._foreign import convert_foreign
from .._network import run
from ..types import Message, Window
from ._messages import as_in_window, foreign, without_blocks
from ._records import ROLE
from ._thread import Thread
from ._values import Keyed

_KINDS: dict[str, Kind] = {"system": "system", "human": "user", "tool": "result"}


def read_window(
    thread: Thread, messages: Sequence[Keyed], budget_tokens: int | None, stored: Window | None
) -> list[BaseMessage]:
    """Returns the server's window of a live view that has these messages.

    `stored` is that window, if an append has returned it already.

    It hands back the caller's own messages, and deserializes nothing: anyone who may append to the
    conversation can forge the metadata of an entry.
    """
    by_key = dict(messages)
    if stored is None:
        stored = run(window_of(thread.context._core, budget_tokens, record=True))
    thread.expect(stored["version"])
    thread.turn_record = stored.get("record")
    invalid = _invalid_thinking(thread, stored, budget_tokens)

    def is_ready(entry: Message) -> bool:
        return thread.keys.get(entry.get("seq", 0)) in by_key or entry.get("role") == ROLE

    async def source() -> list[Window]:
        return [await window_of(thread.context._core, budget_tokens, "openai", explain=True)]

    converted = run(convert_foreign(stored["messages"], is_ready, source))
    window: list[BaseMessage] = []
    for entry in chain.from_iterable(converted):
        key = thread.keys.get(entry.get("seq", 0))
        if key in by_key:
            message = as_in_window(by_key[key], entry)
            window.append(
                without_blocks(message, _is_thinking) if entry["seq"] in invalid else message
            )
        elif entry.get("role") != ROLE and (other := foreign(entry)) is not None:
            window.append(other)
    return window


def _invalid_thinking(thread: Thread, window: Window, budget_tokens: int | None) -> set[int]:
    """Returns the seqs of messages whose signed thinking Claude would reject after a cut or edit.

    The server decides that only for Claude's formats, so this costs a second request.
    """
    contents = (entry.get("content") for entry in window["messages"])
    blocks = (block for content in contents if isinstance(content, list) for block in content)
    if not any(isinstance(block, dict) and _is_thinking(block) for block in blocks):
        return set()
    explained = run(window_of(thread.context._core, budget_tokens, "anthropic", explain=True))
    omitted = explained.get("omitted", [])
    return {part["seq"] for part in omitted if part["reason"] == "thinking" and "seq" in part}


def _is_thinking(block: dict[Any, Any]) -> bool:
    return block.get("type") in ("thinking", "redacted_thinking")


def trim(messages: list[BaseMessage], budget_tokens: int) -> list[BaseMessage]:
    """Approximates the window for messages that are not the thread's conversation."""
    return fit(messages, [_measure(message) for message in messages], budget_tokens)


def _measure(message: BaseMessage) -> Measure:
    fields = {"content": message.content, "tool_calls": getattr(message, "tool_calls", None)}
    return Measure(_KINDS.get(message.type, "reply"), estimate(fields))
