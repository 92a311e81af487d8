"""Finds what other programs have edited or deleted during a run.

The run still has the old messages, and its next write would store them again.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ._live import Entry
from ._reader import Reader


@dataclass
class _Departure:
    """A message of the saver that was gone when the live view was read again."""

    id: str
    #: The thread's version at that read.
    version: int
    #: No saver has announced it.
    is_by_other: bool = False


class Departures:
    """The departures of one thread, at most one for each entry of its log. They have no text."""

    def __init__(self) -> None:
        self._by_seq: dict[int, _Departure] = {}

    def __bool__(self) -> bool:
        return bool(self._by_seq)

    def note(self, former: Sequence[Entry], live: Sequence[Entry], version: int) -> None:
        """Compares the cached live view with the one that was read at this version."""
        # An edit that the saver has adopted is read as another program's message again, and so
        # counts too.
        own = {one.seq for one in live if one.kind == "own"}
        for one in former:
            if one.kind == "own" and isinstance(one.id, str) and one.seq not in own:
                self._by_seq[one.seq] = _Departure(one.id, version)

    def ids_since(self, version: int, reader: Reader) -> list[str]:
        """Returns the ids of the messages that other programs have changed after this version."""
        ids = []
        for seq, departure in list(self._by_seq.items()):
            if departure.version <= version:
                continue
            if departure.is_by_other or not reader.is_announced(seq):
                departure.is_by_other = True
                ids.append(departure.id)
            else:
                del self._by_seq[seq]
        return ids
