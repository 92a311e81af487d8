"""Classifies requests for the queue of an overloaded client.

All clients share the cases in client/testdata/work.json.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import NamedTuple

from ._request import Request
from ._turns import OpenTurns, split_context_path

#: The method and path of a request that writes messages.
_MESSAGE_WRITE = re.compile(
    r"POST /v1/contexts/[^/]+/(messages|messages/upsert|steps|rewrite)"
    r"|PUT /v1/contexts/[^/]+/messages/[^/]+"
)
#: The role of an assistant or a tool, or the type of such an item without a role.
_OUTPUT_ROLE = re.compile(
    r"(assistant|model|ai|gpt|bot|chatbot|agent|tool|tool_?result|function|ipython"
    r"|reasoning|\w+_call|\w+_output)(Message(Chunk)?)?",
    re.IGNORECASE,
)

_is_begun = ContextVar("fastpaca_begun_work", default=False)


class Work(NamedTuple):
    """The part of a request that decides its place in the queue."""

    #: Begun work stores the output of a model or a tool, which is already paid for.
    begun: bool = False
    #: The escaped id of the conversation, if the request writes messages.
    context: str = ""
    #: It writes messages, and reads no window.
    plain: bool = False
    #: Begun work for a turn of this client. Other replies may be copies, as in a bulk load.
    own: bool = False


@contextmanager
def begun_work() -> Iterator[None]:
    """Makes all calls of this thread or task begun work.

    Storing a reply may take calls that do not show it, such as the write of a checkpoint.
    """
    token = _is_begun.set(True)
    try:
        yield
    finally:
        with suppress(ValueError):  # an abandoned coroutine is closed in another context
            _is_begun.reset(token)


def work_of(request: Request, turns: OpenTurns) -> Work:
    path, _, query = request.path.partition("?")
    context, _ = split_context_path(path)
    begun = _is_begun.get()
    if not _MESSAGE_WRITE.fullmatch(f"{request.method.upper()} {path}"):
        return Work(begun, own=begun and context in turns)
    params = query.split("&")
    is_copy = "import=true" in params  # the other store still has its replies
    body = None if is_copy else json.loads(request.body or b"null")
    begun = begun or ends_in_output(body)
    plain = "window=true" not in params
    return Work(begun, context, plain, own=begun and context in turns)


def ends_in_output(body: object) -> bool:
    """Reports whether the last message of a write is an assistant's or a tool's."""
    messages = _field(body, "message", "messages")
    last = messages[-1] if isinstance(messages, list) and messages else messages
    role = _field(last, "role", "type")
    if isinstance(role, str) and _OUTPUT_ROLE.fullmatch(role):
        return True
    parts = _field(last, "content", "parts")
    return isinstance(parts, list) and any(map(_is_tool_result, parts))


def _is_tool_result(part: object) -> bool:
    """Recognizes the results that Anthropic, Bedrock and Gemini put into a user's message."""
    result = _field(part, "toolResult", "functionResponse", "function_response")
    return bool(result) or _field(part, "type") == "tool_result"


def _field(value: object, *names: str) -> object:
    """Returns the first of these fields that a value has."""
    if not isinstance(value, dict):
        return None
    return next((value[name] for name in names if name in value), None)
