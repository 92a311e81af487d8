"""Keeps the windows that were read last, so that the next read transfers only what has changed."""

from __future__ import annotations

import marshal
import threading
from collections import OrderedDict
from typing import Any, NamedTuple, cast

from ._response import UNEXPECTED
from .errors import FastpacaError
from .types import Window

#: The default limit, which holds about 80 windows of 100,000 tokens.
CACHE_BYTES = 32 * 1024 * 1024
#: What a window or a message takes beside its own bytes.
OVERHEAD = 128


class Held(NamedTuple):
    """A window whose id a read sends as `since`.

    Its messages are marshaled. So no caller can modify them, concurrent reads can share them, and
    each read gets its own copies several times faster than from JSON or `copy.deepcopy`.
    """

    #: The conversation and the format. Other options need not be part of it: the server compares
    #: the messages themselves.
    key: tuple[str, str | None]
    id: str = ""
    messages: tuple[bytes, ...] = ()
    size: int = 0


class WindowCache:
    """The windows of one client. Any number of threads may use it."""

    def __init__(self, limit: int) -> None:
        if limit < 0:
            raise ValueError(f"window_cache_bytes is {limit}; give bytes, or 0 for no cache")
        self.limit = limit
        self._lock = threading.Lock()
        self._windows: OrderedDict[tuple[str, str | None], Held] = OrderedDict()  # oldest first
        self._size = 0

    def get(self, conversation: str, format: str | None) -> Held | None:
        """Returns an empty window if there is none, and None if the cache is off."""
        if not self.limit:
            return None
        key = (conversation, format)
        with self._lock:
            return self._windows.get(key) or Held(key)

    def assemble(self, held: Held | None, response: dict[str, Any]) -> Window:
        """Completes a response with the messages of `held`, and caches the result."""
        kept, id = response.pop("kept", 0), response.pop("window_id", None)
        if held is None or not id:  # an older server sends no id
            return cast(Window, response)
        if not 0 <= kept <= len(held.messages):
            self.forget(held.key[0])
            problem = f"the response keeps {kept} of {len(held.messages)} cached messages"
            raise FastpacaError(200, UNEXPECTED, f"{problem}; check that no proxy rewrites it")
        added = response["messages"]
        messages = (*held.messages[:kept], *map(marshal.dumps, added))
        size = sum(map(len, messages)) + OVERHEAD * (len(messages) + 1) + len(held.key[0]) + len(id)
        self._store(Held(held.key, id, messages, size))
        response["messages"] = [*map(marshal.loads, messages[:kept]), *added]
        return cast(Window, response)

    def forget(self, conversation: str | None = None) -> None:
        """Drops the windows of one conversation or of all, so that purged text leaves memory."""
        with self._lock:
            for key in list(self._windows):
                if conversation in (None, key[0]):
                    self._size -= self._windows.pop(key).size

    def _store(self, window: Held) -> None:
        with self._lock:
            if older := self._windows.pop(window.key, None):
                self._size -= older.size
            if window.size > self.limit:  # it would evict all others, and still not fit
                return
            self._windows[window.key] = window
            self._size += window.size
            while self._size > self.limit:
                self._size -= self._windows.popitem(last=False)[1].size
