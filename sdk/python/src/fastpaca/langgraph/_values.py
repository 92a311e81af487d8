"""Serializes values, with their message lists taken out so that they can be stored by reference."""

from __future__ import annotations

import base64
import copy
import hashlib
import marshal
from collections.abc import Container, Sequence
from typing import Any, NamedTuple

from langchain_core.messages import BaseMessage
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer
from langgraph.types import Send

#: A serialized value: {"type": the serializer's type, "data": text for JSON, else base64}.
Packed = dict[str, Any]
#: Leads to a list inside a value, by dict keys, list indexes, "arg" for a Send, and "value" for a
#: snapshot.
Path = tuple[str | int, ...]

#: A shorter list of new messages stays inside its value, which is smaller than extra records.
LIST_MIN = 4
#: ... unless it has this many bytes: then each message gets a record, and so a request, of its own.
INLINE_BYTES_MAX = 256 * 1024
#: Message lists are looked for up to this depth. Deeper ones are stored as part of their value.
DEPTH_MAX = 6

_DEFAULT_SERDE = JsonPlusSerializer()


class Keyed(NamedTuple):
    """A message and the digest of its class and fields."""

    key: bytes
    message: BaseMessage


class Captured(NamedTuple):
    """A value in serialized form, without the message lists that were taken out of it."""

    packed: Packed
    lists: dict[Path, list[Keyed]]
    #: The path of the value itself, or of that inside its snapshot.
    root: Path = ()


def pack(serde: SerializerProtocol, value: object) -> Packed:
    return packed_of(*serde.dumps_typed(value))


def packed_of(kind: str, data: bytes) -> Packed:
    return {"type": kind, "data": (data if kind == "json" else base64.b64encode(data)).decode()}


def unpack(serde: SerializerProtocol, packed: Packed) -> Any:
    return serde.loads_typed((packed["type"], packed_bytes(packed)))


def packed_bytes(packed: Packed) -> bytes:
    data: str = packed["data"]
    return data.encode() if packed["type"] == "json" else base64.b64decode(data)


def is_snapshot(value: object) -> bool:
    """Reports whether a value is a delta channel's snapshot, a class that LangGraph 1.2 added."""
    return type(value).__name__ == "_DeltaSnapshot"


def key_of(serde: SerializerProtocol, message: BaseMessage) -> bytes:
    """Returns a digest that changes with any field. Keys are never stored.

    Identity would not do, because nodes often change a message in place and return it.
    """
    return hashlib.blake2b(_fingerprint(serde, message), digest_size=16).digest()


def _fingerprint(serde: SerializerProtocol, message: BaseMessage) -> bytes:
    kind = type(message)
    try:
        # Every step hashes every message, and marshal is the fastest exact encoding. Version 2 is
        # the last one whose output does not depend on which objects are shared.
        fields = (kind.__module__, kind.__qualname__, vars(message), message.model_extra or None)
        return marshal.dumps(fields, 2)
    except ValueError:  # a field holds an instance of a class
        pass
    try:
        return _DEFAULT_SERDE.dumps_typed(message)[1]  # an encrypting serde differs on each call
    except TypeError:
        return serde.dumps_typed(message)[1]


def is_message_list(value: object) -> bool:
    # The generic isinstance check of pydantic's metaclass is slow enough to dominate a step.
    return type(value) is list and all(
        issubclass(kind, BaseMessage) for kind in set(map(type, value))
    )


def keyed(
    serde: SerializerProtocol, messages: Sequence[BaseMessage], stored: Container[bytes]
) -> list[Keyed]:
    """Returns the messages with their keys. New ones are copied, since the graph keeps running."""
    result = []
    for message in messages:
        key = key_of(serde, message)
        if key not in stored:
            message = _snapshot(message)
            key = key_of(serde, message)  # the reducer may have assigned an id meanwhile
        result.append(Keyed(key, message))
    return result


def _snapshot(message: BaseMessage) -> BaseMessage:
    try:
        return message.model_copy(deep=True)
    except (TypeError, copy.Error):  # an artifact that cannot be copied
        return message.model_copy()


def capture(
    serde: SerializerProtocol, value: object, stored: Container[bytes], whole: bool = False
) -> Captured:
    """Serializes a value. With `whole`, a value that is a message list is always taken out."""
    lists: dict[Path, list[Keyed]] = {}
    root = ("value",) if is_snapshot(value) else ()

    def worth_a_record(messages: list[Keyed]) -> bool:
        return (
            len(messages) >= LIST_MIN
            or any(key in stored for key, _ in messages)
            or sum(len(_fingerprint(serde, message)) for _, message in messages) > INLINE_BYTES_MAX
        )

    def strip(node: Any, path: Path) -> object:
        if len(path) > DEPTH_MAX:
            return node
        if type(node) is list and node and is_message_list(node):
            messages = keyed(serde, node, stored)
            if not (whole and path == root) and not worth_a_record(messages):
                return node
            lists[path] = messages
            return []
        if type(node) is list:
            return [strip(child, (*path, index)) for index, child in enumerate(node)]
        if type(node) is dict:
            return {
                name: strip(child, (*path, name)) if type(name) is str else child
                for name, child in node.items()
            }
        if is_snapshot(node):
            return node._replace(value=strip(node.value, (*path, "value")))
        if type(node) is Send:  # prebuilt agents send the whole state along with each tool call
            node = copy.copy(node)
            node.arg = strip(node.arg, (*path, "arg"))
        return node

    return Captured(pack(serde, strip(value, ())), lists, root)


def put_back(value: Any, path: Sequence[str | int], messages: list[BaseMessage]) -> Any:
    """Returns the value with the messages at a path that `capture` reported."""
    if not path:
        return messages
    if is_snapshot(value):
        return value._replace(value=put_back(value.value, path[1:], messages))
    if isinstance(value, Send):
        value.arg = put_back(value.arg, path[1:], messages)
    else:
        value[path[0]] = put_back(value[path[0]], path[1:], messages)
    return value
