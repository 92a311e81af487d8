"""Messages that other programs have stored: by an import, the gateway, or another SDK.

An adapter restores its own messages exactly, and has the server convert these.
"""

from __future__ import annotations

import copy
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from ._server_fields import SERVER_FIELDS
from ._stand_ins import without_omitted_replies
from .types import Message

#: Reads the stored messages once more in a format, as windows or pages.
Source = Callable[[], Awaitable[Sequence[Mapping[str, Any]]]]

_SYSTEM = ("system", "developer")
#: The roles of questions and replies, by their role or type in any format.
_SPEAKERS = {
    "user": "user",
    "user_input": "user",
    "assistant": "assistant",
    "model": "assistant",
    "model_output": "assistant",
}


class SourceCache:
    """Spares the steps of a run a request, while their windows have the same foreign messages."""

    def __init__(self) -> None:
        self._names: list[object] | None = None
        self._converted: Sequence[Mapping[str, Any]] = []

    def of(self, foreign: Sequence[Message], source: Source) -> Source:
        """Returns a source for a window with these foreign messages."""
        # A policy that shortens a message also changes its count.
        names: list[object] = [one.get(name) for one in foreign for name in SERVER_FIELDS]

        async def cached() -> Sequence[Mapping[str, Any]]:
            if names != self._names:
                self._converted = await source()
                self._names = names
            return copy.deepcopy(self._converted)

        return cached


async def convert_foreign(
    stored: Sequence[Message], is_ready: Callable[[Message], bool], source: Source
) -> list[list[Message]]:
    """Returns for each stored message what it becomes in the format of `source`.

    Those that are ready stay as they are. A message that is made of several stored ones is listed
    with the last of them.
    """
    if all(map(is_ready, stored)):
        return [[message] for message in stored]
    needs_server = any(not is_ready(one) and one.get("role") not in _SYSTEM for one in stored)
    pages = await source() if needs_server else []
    # The server ignores the format for a token that may only view.
    is_converted = all("seqs" in page for page in pages)
    converted = _by_seq(pages) if is_converted else {}
    result: list[list[Message]] = []
    for message in stored:
        if is_ready(message):
            result.append([message])
        elif message.get("role") in _SYSTEM:  # a format may join these, also with ready ones
            result.append([{"role": message["role"], "content": _text(message)}])
        elif is_converted:
            result.append(converted.pop(message.get("seq", 0), []))  # a summary's share the 0
        else:
            result.append(_as_text(message))
    return result


def _by_seq(pages: Sequence[Mapping[str, Any]]) -> dict[int, list[Message]]:
    converted: dict[int, list[Message]] = {}
    for page in pages:
        for message, seq in without_omitted_replies(page):
            if message.get("role") not in _SYSTEM:
                converted.setdefault(seq, []).append(message)
    return converted


def _as_text(message: Message) -> list[Message]:
    """Returns the text of a question or a reply. Calls and results have none."""
    role = _SPEAKERS.get(str(message.get("role") or message.get("type")))
    text = _text(message)
    return [{"role": role, "content": text}] if role and text else []


def _text(message: Message) -> str:
    content = message.get("parts") or message.get("content") or ""
    if not isinstance(content, list):
        return str(content)
    parts = (part for part in content if isinstance(part, dict) and not _is_reasoning(part))
    texts = (part.get("text") for part in parts)
    return "\n\n".join(text for text in texts if isinstance(text, str))


def _is_reasoning(part: Mapping[str, Any]) -> bool:
    """Recognizes the parts in which the AI SDK and Gemini have their reasoning as `text`."""
    return part.get("type") == "reasoning" or bool(part.get("thought"))
