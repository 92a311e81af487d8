"""Takes inline files out of serialized values.

LangGraph saves a new message as the run's input and as a task's writes before it is in the
conversation. Each would hold a copy of its images, in base64 a second time.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Callable

from ._values import Packed, packed_bytes, packed_of

#: A run of base64 with this many characters gets a record of its own.
FILE_MIN = 32_768
#: The type of a value without its files. No serializer knows it, so older savers fail on it.
SPLIT = "split"

#: The lookbehind keeps the search linear in runs that are too short.
_FILE = re.compile(rb"(?<![A-Za-z0-9+/=])[A-Za-z0-9+/=]{%d,}" % FILE_MIN)


def split(packed: Packed, store: Callable[[bytes], int]) -> Packed:
    """Returns the value without its files. `store` returns the seq of a file's record."""
    if len(packed["data"]) < FILE_MIN:
        return packed
    whole = packed_bytes(packed)
    rest = bytearray()
    files = []
    end = 0
    for found in _FILE.finditer(whole):
        rest += whole[end : found.start()]
        files.append([len(rest), store(found[0])])
        end = found.end()
    if not files:
        return packed
    data = base64.b64encode(rest + whole[end:]).decode()
    return {"type": SPLIT, "of": packed["type"], "data": data, "files": files}


def join(packed: Packed, load: Callable[[int], bytes]) -> Packed:
    """Returns a value as it was serialized. `load` returns the file in a record."""
    if packed["type"] != SPLIT:
        return packed
    rest = packed_bytes(packed)
    whole = bytearray()
    end = 0
    for offset, seq in packed["files"]:
        whole += rest[end:offset] + load(seq)
        end = offset
    return packed_of(packed["of"], bytes(whole + rest[end:]))
