"""Serializes values, with their message lists taken out so that they can be stored by reference."""

from __future__ import annotations

import base64
import copy
from collections.abc import Callable, Container, Sequence
from typing import Any, NamedTuple

from langchain_core.messages import BaseMessage
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.types import Send

from ._keys import KeyMemo, fingerprint_of, key_of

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


def is_message_list(value: object) -> bool:
    # The generic isinstance check of pydantic's metaclass is slow enough to dominate a step.
    return type(value) is list and all(
        issubclass(kind, BaseMessage) for kind in set(map(type, value))
    )


def keyed(
    serde: SerializerProtocol,
    messages: Sequence[BaseMessage],
    stored: Container[bytes],
    memo: KeyMemo,
) -> list[Keyed]:
    """Returns the messages with their keys. New ones are copied, since the graph keeps running."""
    messages = list(messages)  # a node may change the list, too
    result = []
    for key, message in zip(memo.keys_of(serde, messages), messages, strict=True):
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
    serde: SerializerProtocol,
    value: object,
    stored: Container[bytes],
    memo: KeyMemo,
    whole: bool = False,
) -> Captured:
    """Serializes a value. With `whole`, a value that is a message list is always taken out."""
    lists: dict[Path, list[Keyed]] = {}
    root = ("value",) if is_snapshot(value) else ()

    def worth_a_record(messages: list[Keyed]) -> bool:
        return (
            len(messages) >= LIST_MIN
            or any(key in stored for key, _ in messages)
            or sum(len(fingerprint_of(serde, one.message)) for one in messages) > INLINE_BYTES_MAX
        )

    def take_out(found: list[BaseMessage], path: Path) -> list[BaseMessage]:
        messages = keyed(serde, found, stored, memo)
        if not (whole and path == root) and not worth_a_record(messages):
            return found
        lists[path] = messages
        return []

    return Captured(pack(serde, _map_lists(value, (), take_out)), lists, root)


def _map_lists(
    node: Any, path: Path, replace: Callable[[list[BaseMessage], Path], object]
) -> object:
    """Returns a copy of a value in which each list of messages is replaced."""
    if len(path) > DEPTH_MAX:
        return node
    if type(node) is list and node and is_message_list(node):
        return replace(node, path)
    if type(node) is list:
        return [_map_lists(child, (*path, index), replace) for index, child in enumerate(node)]
    if type(node) is dict:
        return {
            name: _map_lists(child, (*path, name), replace) if type(name) is str else child
            for name, child in node.items()
        }
    if is_snapshot(node):
        return node._replace(value=_map_lists(node.value, (*path, "value"), replace))
    if type(node) is Send:  # prebuilt agents send the whole state along with each tool call
        node = copy.copy(node)
        node.arg = _map_lists(node.arg, (*path, "arg"), replace)
    return node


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
