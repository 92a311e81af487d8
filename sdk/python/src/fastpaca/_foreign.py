"""Messages that other programs have stored: by an import, the gateway, or another SDK.

An adapter restores its own messages exactly, and has the server convert these.
"""

from __future__ import annotations

import copy
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from ._stand_ins import without_omitted_replies
from .types import Message

#: Reads the stored messages once more in a format, as windows or pages.
Source = Callable[[], Awaitable[Sequence[Mapping[str, Any]]]]

_SYSTEM = ("system", "developer")


class SourceCache:
    """Spares the steps of a run a request, while their windows have the same foreign messages."""

    def __init__(self) -> None:
        self._names: list[object] | None = None
        self._converted: Sequence[Mapping[str, Any]] = []

    def of(self, foreign: Sequence[Message], source: Source) -> Source:
        """Returns a source for a window with these foreign messages."""
        # A policy that shortens a message also changes its count.
        fields = ("seq", "inserted_at", "token_count")
        names: list[object] = [one.get(name) for one in foreign for name in fields]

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
    converted = _by_seq(await source()) if needs_server else {}
    result: list[list[Message]] = []
    for message in stored:
        if is_ready(message):
            result.append([message])
        elif message.get("role") in _SYSTEM:  # a format may join these, also with ready ones
            result.append([{"role": message["role"], "content": _text(message)}])
        else:
            result.append(converted.pop(message.get("seq", 0), []))  # a summary's share the 0
    return result


def _by_seq(pages: Sequence[Mapping[str, Any]]) -> dict[int, list[Message]]:
    converted: dict[int, list[Message]] = {}
    for page in pages:
        for message, seq in without_omitted_replies(page):
            if message.get("role") not in _SYSTEM:
                converted.setdefault(seq, []).append(message)
    return converted


def _text(message: Message) -> str:
    content = message.get("parts") or message.get("content") or ""
    if not isinstance(content, list):
        return str(content)
    texts = (part.get("text") for part in content if isinstance(part, dict))
    return "\n\n".join(text for text in texts if isinstance(text, str))
