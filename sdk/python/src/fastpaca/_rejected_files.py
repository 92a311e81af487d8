"""Remembers the files that a model has rejected, so that later turns begin with no failed call."""

from __future__ import annotations

import time
from collections import OrderedDict
from collections.abc import Iterable
from typing import NamedTuple
from weakref import WeakKeyDictionary

from ._context import AsyncContext
from ._json import encode
from ._windows import OwnedWindows, WindowCache

#: A rejection may have been a passing fault, so the model gets the file again after this time.
REMEMBER_SECONDS = 600
#: Pairs of a conversation and a model.
ENTRIES_MAX = 1000
FILES_PER_ENTRY_MAX = 256


class _Entry(NamedTuple):
    digests: list[str]
    until: float


#: The entries live as long as a client's cache of windows, which the savers of all requests share.
#: They are in the order in which they expire.
_entries_by_cache: WeakKeyDictionary[WindowCache, OrderedDict[bytes, _Entry]] = WeakKeyDictionary()


class RejectedFiles:
    """The digests of the files that one model has rejected in one conversation."""

    def __init__(self, context: AsyncContext, model: str) -> None:
        cache = context._transport.windows
        while isinstance(cache, OwnedWindows):
            cache = cache._cache
        self._key = encode([context._transport.owner, context.id, model])
        self._lock = cache._lock
        with self._lock:
            self._entries = _entries_by_cache.setdefault(cache, OrderedDict())

    def get(self) -> list[str]:
        entry = self._entries.get(self._key)
        return entry.digests if entry and time.monotonic() < entry.until else []

    def set(self, digests: Iterable[str]) -> None:
        now = time.monotonic()
        entries = self._entries
        with self._lock:
            entries.pop(self._key, None)
            entries[self._key] = _Entry([*digests][:FILES_PER_ENTRY_MAX], now + REMEMBER_SECONDS)
            while len(entries) > ENTRIES_MAX or next(iter(entries.values())).until <= now:
                entries.popitem(last=False)
