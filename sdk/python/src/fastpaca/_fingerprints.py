"""Exact encodings of plain values, to compare them by content. They are never stored.

marshal is the fastest such encoding. It raises ValueError for an instance of a class.
"""

from __future__ import annotations

import marshal
from typing import Any

#: The last version of marshal whose output does not depend on which objects are shared. So a list
#: is a header and the encodings of its elements.
_VERSION = 2
_LIST_HEADER_BYTES = len(marshal.dumps([], _VERSION))


def fingerprint(value: Any) -> bytes:
    """Returns bytes that change with any part of the value."""
    return marshal.dumps(value, _VERSION)


def joined_fingerprints(values: list[Any]) -> bytes | None:
    """Returns the fingerprints of all values in one pass, or None if one of them has none.

    The result begins with that of any beginning of the list. So one comparison of bytes shows that
    the earlier part of a conversation is unchanged.
    """
    try:
        return fingerprint(values)[_LIST_HEADER_BYTES:]
    except ValueError:
        return None


def value_of(encoded: bytes) -> Any:
    """Returns a copy of the value that has this fingerprint."""
    return marshal.loads(encoded)
