"""Names the items of a list, without doing so again for a beginning that is unchanged."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any, NamedTuple

from ._agents_items import key_of
from ._context import AsyncContext
from ._fingerprints import joined_fingerprints
from ._transport import Transport

#: The place of the keys among the windows of their conversation. No format has this name.
SLOT = "agents keys"

#: What a key takes in memory.
_KEY_BYTES = 80


class _Known(NamedTuple):
    """The keys of a list, and the size and digest of its fingerprints. It has no text."""

    keys: tuple[bytes, ...] = ()
    size: int = 0
    digest: bytes = b""


class ItemKeys:
    """The keys of one run's inputs. It starts from those of the client's last run.

    Make it before the history is read, so that a purge can overtake that read.
    """

    def __init__(self, context: AsyncContext) -> None:
        transport = getattr(context, "_transport", None)
        self._windows = transport.windows if isinstance(transport, Transport) else None  # a mock
        self._held = self._windows.get(context.id, SLOT) if self._windows else None
        value = self._held.value if self._held else None
        self._known = value if isinstance(value, _Known) else _Known()

    def of_history(self, items: Sequence[Any]) -> Sequence[bytes]:
        """Is `of`, and leaves the keys for the client's next run."""
        keys = self.of(items)
        if self._windows and self._held and keys:
            self._windows.keep(self._held, self._known, _KEY_BYTES * len(self._known.keys))
        return keys

    def of(self, items: Sequence[Any]) -> Sequence[bytes]:
        """Returns `key_of` of each item. Items may have been changed in place."""
        fingerprints = joined_fingerprints(list(items))
        if fingerprints is None:
            return [*map(key_of, items)]
        encoded = memoryview(fingerprints)
        known = self._known
        hasher = hashlib.sha256(encoded[: known.size])
        kept = known.keys if hasher.digest() == known.digest else ()
        hasher.update(encoded[known.size :])
        keys = (*kept, *map(key_of, items[len(kept) :]))
        self._known = _Known(keys, len(encoded), hasher.digest())
        return keys
