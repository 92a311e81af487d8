"""Builds the records of one write, which refer to each other and to messages by seq."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from langgraph.checkpoint.serde.base import SerializerProtocol

from ..types import Message
from ._files import split
from ._values import Captured, Keyed, Packed, pack

#: The role of all records.
ROLE = "langgraph"
#: A value with more characters gets its own record, so that later checkpoints can refer to it.
INLINE_MAX = 256
#: A list may have this many more bases than it has messages, which keeps reads linear.
DEPTH_SLACK = 16

#: An element of a list record: a seq, or a slice [start, end] of the base list.
Item = int | list[int]


class StoredList(NamedTuple):
    """A list record, with the seqs of its messages and the number of bases below it."""

    seq: int
    depth: int
    seqs: list[int]


class LiveMessages(NamedTuple):
    """The saver's messages in the live view. The key of one that it has not read is None."""

    keys: list[bytes | None]
    seqs: list[int]


def record_id(*names: str) -> str:
    return json.dumps(names, ensure_ascii=False, separators=(",", ":"))


def edits_record(seqs: Sequence[int], ids: Sequence[str | None]) -> Message:
    """Returns the record that precedes a saver's own edits. `ids` are those that it will append."""
    head = {"id": record_id("edits"), "role": ROLE, "token_count": 0, "parts": [{"type": "edits"}]}
    return {**head, "seqs": [*seqs], "message_ids": [id for id in ids if id]}


class Batch:
    """Entries to append after `last_seq`. Their seqs hold if nothing else is written first.

    `stored` maps the keys of messages and files to seqs, and `lists` are candidates for a base,
    oldest first. `current` returns the messages to store for a list. The batch changes no argument,
    and collects what it adds in `new_keys` and `new_lists`.
    """

    def __init__(
        self,
        serde: SerializerProtocol,
        last_seq: int,
        stored: Mapping[bytes, int],
        live: LiveMessages,
        lists: Sequence[StoredList],
        current: Callable[[Sequence[Keyed]], Sequence[Keyed]],
    ) -> None:
        self.entries: list[Message] = []
        self.new_keys: dict[bytes, int] = {}
        self.new_lists: list[StoredList] = []
        self._serde = serde
        self._last_seq = last_seq
        self._stored = stored
        self._live = live
        self._lists = lists
        self._current = current

    def add(self, entry: Message) -> int:
        """Adds an entry and returns its seq."""
        self.entries.append(entry)
        return self._last_seq + len(self.entries)

    def record(self, names: Sequence[str], parts: list[Packed], **fields: object) -> int:
        head = {"id": record_id(*names), "role": ROLE, "token_count": 0}
        return self.add({**head, "parts": parts, **fields})

    def value(self, captured: Captured) -> Packed:
        """Adds the lists of a value, and returns the value with references to them."""
        lists = [{"path": path, "seq": self._list(one)} for path, one in captured.lists.items()]
        packed = split(captured.packed, self._file)
        return {**packed, "lists": lists} if lists else packed

    def channel(self, captured: Captured) -> Packed | int:
        """Returns a channel's entry in a checkpoint: its value, or the seq of a value record."""
        value = self.value(captured)
        return value if len(value["data"]) <= INLINE_MAX else self.record(["value"], [value])

    def _list(self, messages: Sequence[Keyed]) -> int:
        messages = self._current(messages)
        # By place first: equal messages without ids have one key, but each has its own seq.
        places = zip(messages, self._live.keys, self._live.seqs, strict=False)
        seqs = [seq if one.key == key else self._seq_of(one) for one, key, seq in places]
        seqs += map(self._seq_of, messages[len(seqs) :])
        fields: dict[str, Any] = {"depth": 0, "items": seqs}
        for base in reversed([*self._lists, *self.new_lists]):
            if base.seqs == seqs:
                return base.seq
            # Three items are a typical edit: a slice, a new message, and another slice.
            if len(fields["items"]) > 3 and base.depth < len(seqs) + DEPTH_SLACK:
                items = _difference(base.seqs, seqs)
                if len(items) < len(fields["items"]):
                    fields = {"base": base.seq, "depth": base.depth + 1, "items": items}
        seq = self.record(["list"], [{"type": "list"}], **fields)
        self.new_lists.append(StoredList(seq, fields["depth"], seqs))
        return seq

    def _file(self, file: bytes) -> int:
        key = hashlib.blake2b(file, digest_size=16, person=b"file").digest()
        seq = self.new_keys.get(key) or self._stored.get(key)
        if seq is None:
            seq = self.record(["file"], [{"type": "base64", "data": file.decode()}])
            self.new_keys[key] = seq
        return seq

    def _seq_of(self, keyed: Keyed) -> int:
        seq = self.new_keys.get(keyed.key) or self._stored.get(keyed.key)
        if seq is None:
            packed = split(pack(self._serde, keyed.message), self._file)
            ids = [keyed.message.id] if keyed.message.id else []
            seq = self.record(["item"], [packed], message_ids=ids)
            self.new_keys[keyed.key] = seq
        return seq


def _difference(base: list[int], seqs: list[int]) -> list[Item]:
    """Writes `seqs` as slices of `base` and single seqs."""
    if base and seqs[: len(base)] == base:
        return [[0, len(base)], *seqs[len(base) :]]
    # Equal messages without ids share a seq. Its first place gives the longest slices.
    places = {seq: place for place, seq in reversed(list(enumerate(base)))}
    items: list[Item] = []
    for seq in seqs:
        last = items[-1] if items else None
        if isinstance(last, list) and last[1] < len(base) and base[last[1]] == seq:
            last[1] += 1
        else:
            items.append([places[seq], places[seq] + 1] if seq in places else seq)
    return items


def expand(items: Sequence[Item], base: list[int]) -> list[int]:
    """Returns the seqs of a list record. It may change `base`, and return it."""
    if items and items[0] == [0, len(base)] and all(isinstance(item, int) for item in items[1:]):
        # Extending in place keeps a chain of n appends linear.
        base.extend(item for item in items if isinstance(item, int))
        return base
    seqs: list[int] = []
    for item in items:
        seqs.extend([item] if isinstance(item, int) else base[item[0] : item[1]])
    return seqs
