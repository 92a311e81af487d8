"""Finds and replaces the files in LangChain's messages."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from langchain_core.messages import BaseMessage

#: What the model reads in the place of a file. The gateway has the same note.
FILE_NOTE = "[a file that is no longer available]"
#: A longer value is the file itself, whose beginning may have its type.
NAME_LENGTH_MAX = 4096
HEAD_LENGTH = 128
DIGEST_LENGTH = 16

_FILE_TYPE = re.compile(
    r"(input_)?(image|audio|video|file|document|media|text-plain|container_upload)(_url)?"
)
#: A cache breakpoint moves from call to call.
_BREAKPOINT = "cache_control"

Part = Mapping[str, Any]


def file_parts_in(messages: Sequence[BaseMessage]) -> Iterator[Part]:
    for message in messages:
        yield from _file_parts(message.content)


def _file_parts(content: object) -> Iterator[Part]:
    for part in content if isinstance(content, list) else ():
        if not isinstance(part, Mapping):
            continue
        if part.get("type") == "tool_result":  # Claude's own block
            yield from _file_parts(part.get("content"))
        elif _FILE_TYPE.fullmatch(str(part.get("type"))):
            yield part


def with_notes(message: BaseMessage, is_left_out: Callable[[Part], bool]) -> BaseMessage:
    """Returns a copy of the message with notes, or the message itself if it needs none."""
    if not any(map(is_left_out, file_parts_in([message]))):
        return message

    def replace(part: Any) -> Any:
        if is_left_out(part):
            kept = {_BREAKPOINT: part[_BREAKPOINT]} if _BREAKPOINT in part else {}
            return {"type": "text", "text": FILE_NOTE, **kept}
        if any(map(is_left_out, _file_parts([part]))):
            return {**part, "content": [replace(inner) for inner in part["content"]]}
        return part

    return message.model_copy(update={"content": [replace(part) for part in message.content]})


def digest_of(part: Part) -> str:
    """Identifies a file without keeping its content."""
    fields = {name: value for name, value in part.items() if name != _BREAKPOINT}
    text = json.dumps(fields, sort_keys=True, default=repr)
    return hashlib.sha256(text.encode()).hexdigest()[:DIGEST_LENGTH]


def outline_of(value: object) -> object:
    """Returns a file without its content: what an error may quote of it."""
    if isinstance(value, str):
        return value[:HEAD_LENGTH] if len(value) > NAME_LENGTH_MAX else value
    if isinstance(value, Mapping):
        return {str(name): outline_of(inner) for name, inner in value.items()}
    return None
