"""Gives a checkpoint for time travel the edits and deletions that its seqs do not show.

The first checkpoint of a run has the input as it was given, and a replay applies that again. A
replay also stores messages again, and another program then changes only that newest copy.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from langchain_core.messages import BaseMessage, convert_to_messages
from langgraph.checkpoint.base import CheckpointTuple
from langgraph.constants import START

from ..types import Message
from ._delta import with_changes
from ._reader import Change, Reader
from ._values import is_message_list

#: The new form of messages by id or by `_text_of`, or None for a deleted one.
Changes = Mapping[object, BaseMessage | None]


def for_time_travel(
    reader: Reader, record: Message, found: CheckpointTuple, channel: str
) -> CheckpointTuple:
    """Returns a checkpoint that was just loaded by its id, with those changes."""
    if not reader.follows_store(record):
        return found
    values = found.checkpoint["channel_values"]
    if is_message_list(values.get(channel)):
        values[channel] = with_changes(values[channel], reader.changes_to(values[channel]))

    given = values.get(START)
    # The input may also be an instance of the state's class.
    fields = given if isinstance(given, dict) else getattr(given, "__dict__", {})
    messages = _messages_in(fields.get(channel, []))
    if not messages:
        return found
    newest_first = reader.checkpoints("")
    later = [*itertools.takewhile(lambda r: r["checkpoint"] != record["checkpoint"], newest_first)]
    if not later:  # the run has stored no message yet, and may say a deleted one again
        return found

    changes: dict[Any, BaseMessage | None] = reader.changes_to(messages)
    # LangGraph 1.2 gives a message its id only after this checkpoint, and some reducers give none.
    for original, current in _changes_after(reader, record, later, channel, len(messages)):
        changes[_text_of(original)] = current
    if not changes:
        return found
    fields[channel] = _changed(fields[channel], changes)
    writes = [
        (task, name, _changed(value, changes) if name == channel else value)
        for task, name, value in found.pending_writes or ()
    ]
    return found._replace(pending_writes=writes)


def _changes_after(
    reader: Reader, record: Message, later: Sequence[Message], channel: str, count: int
) -> Iterator[Change]:
    """Yields the changes to the `count` messages that each run has made of an input."""
    holders = {record["checkpoint"]: record}
    for child in reversed(later):
        parent = holders.get(child.get("parent"))
        if parent is None:
            continue
        if START in child["values"]:  # a replay begins with a copy of the checkpoint
            holders[child["checkpoint"]] = child
        elif channel in child["values"]:
            yield from reader.changes_at_end(child, channel, count)
        else:  # a delta channel has them only in the writes
            values = (value for _, name, value in reader.writes(parent) if name == channel)
            written = [message for value in values for message in _messages_in(value)]
            changes = reader.changes_to(written)
            yield from ((one, changes[one.id]) for one in written if one.id in changes)


def _items_of(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _messages_in(value: Any) -> list[BaseMessage]:
    """Returns a message for each item of a value, or none if the value is something else."""
    try:
        return convert_to_messages(_items_of(value))
    except (ValueError, KeyError, TypeError, NotImplementedError):
        return []


def _text_of(message: BaseMessage) -> tuple[str, str]:
    """Identifies a message that had no id in the input."""
    return message.type, str(message.content)


def _changed(value: Any, changes: Changes) -> Any:
    """Returns a value in which the changed messages are replaced, or left out."""
    names = [one.id if one.id in changes else _text_of(one) for one in _messages_in(value)]
    if not any(name in changes for name in names):
        return value
    items = (changes.get(name, item) for name, item in zip(names, _items_of(value), strict=True))
    return [item for item in items if item is not None]
