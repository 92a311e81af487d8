"""Removes Claude's stale thinking from the items of the OpenAI Agents SDK."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ._agents_items import FAKE_ID, fields_of, key_of, kind_of
from ._thinking import must_remove

#: A write that begins with so many items of the history is a copy of it. A user may repeat the
#: first question.
_OPENING = 2


class HistoryWatch:
    """Notices that a conversation was deleted under a run.

    The run's thinking is then bound to messages that are gone, and every later run would fail.
    """

    def __init__(self, read: Sequence[tuple[Any, int]] = ()) -> None:
        """`read` has the items that the runner has got, with their seqs."""
        self._opening = [key_of(item) for item, _ in read[:_OPENING]]
        #: The newest seq that the run has read or stored.
        self.seq = max((seq for _, seq in read), default=0)
        self._is_lost = False

    def orphans(self, items: Sequence[Any], seqs: Sequence[int], before: int) -> list[int]:
        """Notes an append, and returns the seqs of the thinking in it that has lost its history.

        `before` is `seq` from before the request, since concurrent appends return in any order.
        """
        if not seqs:
            return []
        # The seqs of a new conversation start over.
        if seqs[0] <= before and not self._is_copy(items):
            self._is_lost = True
        self.seq = max(self.seq, seqs[-1])
        if not self._is_lost:
            return []
        return [seqs[at] for at in sorted(rejected_items(items, [True] * len(items)))]

    def _is_copy(self, items: Sequence[Any]) -> bool:
        keys = [key_of(item) for item in items[: len(self._opening)]]
        return bool(keys) and keys == self._opening


def rejected_items(items: Sequence[Any], stale: Sequence[bool]) -> set[int]:
    """Returns the indexes of the items to remove. `stale` says of each whether thinking is so."""
    question = max((at for at, item in enumerate(items) if kind_of(item) == "user"), default=-1)
    # The items of a finished run end with its reply.
    is_running = bool(items) and fields_of(items[-1]).get("role") != "assistant"
    return {
        at
        for at, item in enumerate(items)
        if stale[at] and _is_claudes_thinking(item, in_running_turn=is_running and at > question)
    }


def _is_claudes_thinking(item: Any, *, in_running_turn: bool) -> bool:
    fields = fields_of(item)
    if fields.get("type") != "reasoning":
        return False
    data = fields.get("provider_data") or {}
    # OpenAI's own reasoning has an id, and the reply after it is rejected without it.
    is_converted = fields.get("id") in (None, FAKE_ID) and fields.get("content")
    is_signed = data.get("thinking_blocks") or (is_converted and fields.get("encrypted_content"))
    author = str(data.get("model", ""))
    return bool(is_signed) and must_remove(author, in_running_turn=in_running_turn)
