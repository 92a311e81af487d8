"""Names messages by their content. Keys are never stored.

Identity would not do, because nodes often change a message in place and return it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

from langchain_core.messages import BaseMessage
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer

from .._fingerprints import fingerprint, joined_fingerprints

#: A shorter list, such as a node's update, does not displace the conversation from a memo.
MEMO_MIN = 16

_DEFAULT_SERDE = JsonPlusSerializer()


def key_of(serde: SerializerProtocol, message: BaseMessage) -> bytes:
    """Returns a digest that changes with the class and with any field."""
    return _digest(type(message), fingerprint_of(serde, message))


def fingerprint_of(serde: SerializerProtocol, message: BaseMessage) -> bytes:
    """Returns an exact encoding of the fields."""
    extra = message.model_extra
    try:
        return fingerprint((vars(message), extra) if extra else vars(message))
    except ValueError:  # a field holds an instance of a class
        pass
    try:
        return _DEFAULT_SERDE.dumps_typed(message)[1]  # an encrypting serde differs on each call
    except TypeError:
        return serde.dumps_typed(message)[1]


def _digest(kind: type, fields: bytes) -> bytes:
    name = f"{kind.__module__} {kind.__qualname__} ".encode()
    return hashlib.blake2b(name + fields, digest_size=16).digest()


class _Known(NamedTuple):
    """A list of messages."""

    kinds: list[type]
    #: Those of all messages, joined.
    fingerprints: bytes
    keys: list[bytes]


_NOTHING_KNOWN = _Known([], b"", [])


class KeyMemo:
    """The keys of the last list of messages. Any number of threads may use it.

    Each step of a run saves the whole conversation. One comparison of bytes shows that its earlier
    part is unchanged, which is several times faster than a digest of each message.

    It holds the text of the messages, so it must not outlive its run.
    """

    def __init__(self) -> None:
        self._known = _NOTHING_KNOWN

    def note(self, messages: Sequence[BaseMessage], keys: list[bytes]) -> None:
        """Remembers the keys of messages that no other thread can change yet."""
        fingerprints = _joined_fingerprints(messages)
        if fingerprints is not None:
            self._known = _Known([*map(type, messages)], fingerprints, keys)

    def keys_of(self, serde: SerializerProtocol, messages: Sequence[BaseMessage]) -> list[bytes]:
        fingerprints = _joined_fingerprints(messages)
        if fingerprints is None:
            return [key_of(serde, message) for message in messages]
        kinds: list[type] = [*map(type, messages)]
        known = self._known
        # A checkpoint that is saved late has fewer messages than the list before it.
        if kinds == known.kinds[: len(kinds)] and known.fingerprints.startswith(fingerprints):
            return known.keys[: len(kinds)]
        count = len(known.kinds)
        if kinds[:count] != known.kinds or not fingerprints.startswith(known.fingerprints):
            known, count = _NOTHING_KNOWN, 0
        # The graph may be changing a new message, so its key and its bytes come from one encoding.
        added = [fingerprint_of(serde, message) for message in messages[count:]]
        keys = [*known.keys, *map(_digest, kinds[count:], added)]
        self._known = _Known(kinds, b"".join([known.fingerprints, *added]), keys)
        return keys


def _joined_fingerprints(messages: Sequence[BaseMessage]) -> bytes | None:
    """Returns None for a list that a memo does not hold."""
    if len(messages) < MEMO_MIN or any(map(attrgetter("__pydantic_extra__"), messages)):
        return None
    return joined_fingerprints([*map(vars, messages)])
