"""Finds and replaces the files in LangChain's messages."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from langchain_core.messages import BaseMessage

#: What the model reads in the place of a file. The gateway has the same note.
FILE_NOTE = "[a file that is no longer available]"
#: A longer value is the file itself.
NAME_LENGTH_MAX = 8192
DIGEST_LENGTH = 16

_FILE_TYPE = re.compile(
    r"(input_)?(image|audio|video|file|document|media|text-plain|container_upload)(_url)?"
)
_TYPE_FIELD = re.compile(r"(media|mime)_?type", re.IGNORECASE)
_NAME_FIELD = re.compile(r"(url|uri|id|name)$", re.IGNORECASE)
_DATA_URL = re.compile(r"data:([^,;]*)[^,]*,")
#: A cache breakpoint moves from call to call.
_BREAKPOINT = "cache_control"

Part = Mapping[str, Any]


class File(NamedTuple):
    """A file, and what an error may quote of it."""

    part: Part
    #: Identifies it without keeping its content.
    digest: str
    #: Its URL, its id and its name.
    names: list[str]
    media_type: str | None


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


def describe(part: Part) -> File:
    fields = {name: value for name, value in part.items() if name != _BREAKPOINT}
    text = json.dumps(fields, sort_keys=True, default=repr)
    digest = hashlib.sha256(text.encode()).hexdigest()[:DIGEST_LENGTH]
    names = []
    media_type = None
    for field, value in _texts_in(part):
        data_url = _DATA_URL.match(value)
        if data_url:
            media_type = data_url[1].lower()
        elif _TYPE_FIELD.fullmatch(field):
            media_type = media_type or value.lower()
        # A plain word, such as the name "image", occurs in any error.
        elif (
            _NAME_FIELD.search(field) and 0 < len(value) <= NAME_LENGTH_MAX and not value.isalpha()
        ):
            names.append(value)
    return File(part, digest, names, media_type)


def _texts_in(fields: Part) -> Iterator[tuple[str, str]]:
    """Yields the strings at any depth, each with the name of its field."""
    for field, value in fields.items():
        if isinstance(value, str):
            yield field, value
        elif isinstance(value, Mapping):
            yield from _texts_in(value)
