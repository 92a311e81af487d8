"""Finds out from a newer window which messages were replaced, removed or purged.

All windows need `explain`.
"""

from __future__ import annotations

from ._preview import Ranges
from .types import Message, Window


def has_edit(now: Window, first: int, last: int) -> bool:
    """Reports whether a message in a range has left the live view, even if a summary covers it."""
    return any(max(first, start) <= min(last, end) for start, end in _left_out(now, "edited"))


def has_lost_summary(earlier: Window, now: Window) -> bool:
    """Reports whether the earlier summary was purged, or covers a message that was edited since."""
    summary = _summary_of(now)
    if summary == _summary_of(earlier):
        return False
    record = earlier["record"]
    # Some messages stay beside the summary that covers them, such as those of keep_first.
    beside = [[first, min(last, record.get("summary", 0))] for first, last in record["sent"]]
    covered = _left_out(earlier, "summary") + beside
    return not summary or any(has_edit(now, first, last) for first, last in covered)


def _summary_of(window: Window) -> list[Message]:
    pairs = zip(window["messages"], window.get("seqs", ()), strict=True)
    return [message for message, seq in pairs if seq == 0]


def _left_out(window: Window, reason: str) -> Ranges:
    gaps = window.get("left_out", ())
    return [[gap["from_seq"], gap["to_seq"]] for gap in gaps if gap["reason"] == reason]
