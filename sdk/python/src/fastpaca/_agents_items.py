"""Items of the OpenAI Agents SDK as messages."""

from __future__ import annotations

import hashlib
from collections.abc import Container, Mapping
from importlib import import_module
from typing import Any, NamedTuple

from ._fingerprints import fingerprint
from ._fit import Kind
from ._json import plain
from ._server_fields import SERVER_FIELDS
from .types import Message, Window

#: Fields that the server writes.
RESERVED = frozenset((*SERVER_FIELDS, "metadata"))
#: The field that holds an item's own values of these.
OWN = "item_members"
#: The id that the SDK gives to items of other APIs than OpenAI's Responses.
FAKE_ID = "__fake_id__"
#: Fields that only the messages of other formats have, and how the types of items' parts begin.
_FOREIGN_FIELDS = ("parts", "tool_calls", "function_call", "images", "callId", "data", "kwargs")
_PART_TYPES = ("input_", "output_", "refusal", "reasoning_text")
#: Steps of Gemini's Interactions, which have a type and no role as items do.
_INTERACTION_TYPES = ("user_input", "model_output", "thought", "function_result")
#: The runner removes these from some items when it stores or loads them.
_UNSTABLE_FIELDS = ("id", "provider_data")


class History(NamedTuple):
    """Items that were read from the conversation, with their seqs. A summary has the seq 0."""

    items: list[tuple[Any, int]]
    #: That of the window, if it is one.
    record: Mapping[str, Any]
    #: The window as the server has returned it.
    read: Window | None = None
    #: The indexes of the calls without a result, and of their reasoning.
    open: frozenset[int] = frozenset()
    #: Questions whose reply was cut are left out. No input callback has seen them, so the server
    #: must not add them.
    lacks_questions: bool = False


def is_item(message: Message) -> bool:
    """Reports whether a message has the format of Responses, which is that of the SDK's items."""
    content = message.get("content")
    parts = content if isinstance(content, list) else []
    return (
        message.get("role") in (None, "user", "assistant", "system", "developer")
        and message.get("type") not in _INTERACTION_TYPES
        and (message.get("type") != "function_call" or "call_id" in message)
        and not (message.get("role") and message.get("name"))  # only a call has a name
        and not any(message.get(name) for name in _FOREIGN_FIELDS)
        and all(isinstance(p, dict) and str(p.get("type")).startswith(_PART_TYPES) for p in parts)
    )


def fields_of(item: Any) -> Mapping[str, Any]:
    """Returns an item as a mapping. It may be an object of OpenAI's SDK."""
    if type(item) is dict:  # the check for a Mapping is several times slower
        return item
    return item if isinstance(item, Mapping) else dict(plain(item))


def key_of(item: Any) -> bytes:
    """Names an item by its content."""
    fields = _in_order(fields_of(item), _UNSTABLE_FIELDS)
    return hashlib.sha256(fingerprint(fields)).digest()


def _in_order(fields: Mapping[Any, Any], omitted: Container[str] = ()) -> dict[str, object]:
    """Returns the fields as JSON would restore them, sorted by name at every depth."""
    ordered = {}
    for name in sorted(fields):
        if name not in omitted:
            value = fields[name]
            ordered[str(name)] = value if type(value) is str else _canonical(value)
    return ordered


def _canonical(value: Any) -> object:
    if type(value) is dict:
        return _in_order(value)
    if type(value) is list:
        return [*map(_canonical, value)]
    if value is None or type(value) in (str, int, float, bool):
        return value
    return _canonical(plain(value))


def kind_of(item: Any) -> Kind:
    """Returns what an item is in a conversation."""
    fields = fields_of(item)
    role, name = fields.get("role"), fields.get("type") or ""
    if role == "user":
        return "user"
    if role in ("system", "developer") or name == "compaction":
        return "system"  # a compaction is the provider's summary of everything before it
    return "result" if name.endswith(("_output", "_response")) else "reply"


def message_of(item: Any) -> Message:
    """Returns the stored form of an item."""
    item = fields_of(item)
    own = {name: value for name, value in item.items() if name in RESERVED}
    if not own:
        return dict(item)
    return {**{name: value for name, value in item.items() if name not in RESERVED}, OWN: own}


def item_of(message: Message) -> dict[str, Any]:
    """Restores an item from its stored form."""
    own = message.get(OWN, {})
    item = {name: value for name, value in message.items() if name not in RESERVED and name != OWN}
    return {**item, **own}


def rendered_item_of(message: Message) -> dict[str, Any]:
    """Is `item_of` for a message that the server may have rendered for Responses.

    The server omits a fake id, and another program's reply may have none. Newer SDKs cannot convert
    such a reply for Chat Completions. They send no fake id to OpenAI if the item has provider data.
    """
    item = item_of(message)
    if item.get("role") != "assistant" or "id" in item or converts_to_chat(item):
        return item
    with_id = {"provider_data": {"model": ""}, **item, "id": FAKE_ID}
    return with_id if converts_to_chat(with_id) else item


def converts_to_chat(item: object) -> bool:
    """Reports whether the installed SDK can send an item to a model of Chat Completions."""
    try:
        converter = import_module("agents.models.chatcmpl_converter").Converter
        return bool(converter.items_to_messages([item]))
    except Exception:  # noqa: BLE001 - each version fails in its own way, or lacks the module
        return False
