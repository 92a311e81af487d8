"""Ties the writes of a handle to the conversation whose owner it has checked.

A reply takes long, and meanwhile the conversation may be purged and its id go to another user. So
each write names the incarnation.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import urlencode

from ._owner import Ownership, not_owned
from ._request import Request, path, request
from .errors import FastpacaError

if TYPE_CHECKING:
    from ._context import AsyncContext

_CONTEXT = r"/v1/contexts/[^/?]+"
#: The requests that return a conversation for a check.
_DESCRIBES = re.compile(rf"(GET {_CONTEXT}|POST {_CONTEXT}/create)(\?|$)")
#: The requests that accept the precondition.
_GUARDED = re.compile(
    rf"((POST|PUT|PATCH) {_CONTEXT}(/messages(/[^/?]+)?|/rewrite|/compact|/summaries|/metadata)?"
    rf"|(POST|DELETE) {_CONTEXT}/drafts/[^/?]+)(\?|$)"
)
#: The writes that create a missing conversation.
_CREATES = re.compile(rf"PUT {_CONTEXT}(\?|$)|.*[?&]create=true(&|$)")

#: The incarnations that the current block of `pinning` has read, by handle.
_read: ContextVar[dict[AsyncContext, str | None] | None] = ContextVar("fastpaca_pin", default=None)


class Pin(NamedTuple):
    incarnation: str
    #: A later conversation with the id is written too, unless it names another owner.
    #: None allows no later conversation.
    owner: Mapping[str, object] | None


@contextmanager
def pinning(context: AsyncContext | None, owner: Mapping[str, object] | None) -> Iterator[None]:
    """Ties the handle to the conversation that the block reads or creates, unless the block raises.

    An empty owner unties the handle, and None is as in `Pin`. A program's fake, which may be None,
    has no pin.
    """
    ties = owner is None or bool(owner)
    read: dict[AsyncContext, str | None] = {}
    token = _read.set(read if ties else None)
    try:
        yield
    finally:
        with suppress(ValueError):  # an abandoned coroutine is closed in another context
            _read.reset(token)
    if context is not None and hasattr(context, "_pin") and (not ties or context in read):
        incarnation = read.get(context)
        context._pin = Pin(incarnation, owner) if incarnation else None


async def send_pinned(context: AsyncContext, asked: Request, timeout: float, expect: str) -> Any:
    """Is `Transport.call`, with the precondition if it is a write of a pinned handle."""

    async def send(one: Request, **added: str) -> Any:
        for name, value in added.items():
            separator = "&" if "?" in one.path else "?"
            one = one._replace(path=f"{one.path}{separator}{urlencode({name: value})}")
        return await context._transport.call(one, timeout, expect)

    call = f"{asked.method} {asked.path}"
    read = _read.get()
    if read is not None and _DESCRIBES.match(call):
        info = await send(asked, incarnation="true")
        read[context] = info.pop("incarnation", None)
        return info
    pin = context._pin
    if pin is None or not _GUARDED.match(call):
        return await send(asked)
    try:
        return await send(asked, if_incarnation=pin.incarnation)
    except FastpacaError as error:
        if error.code != "context_not_found" or pin.owner is None:
            raise
        successor = await _read_successor(context, timeout)
        if successor is None and not _CREATES.match(call):
            raise  # the pin stays, since another user may still get the id
    if successor is None:
        context._pin = None
        return await send(asked)
    if not Ownership(stated=pin.owner).admits(successor):
        raise not_owned()
    pin = pin._replace(incarnation=successor.get("incarnation", pin.incarnation))
    context._pin = pin
    return await send(asked, if_incarnation=pin.incarnation)


async def _read_successor(context: AsyncContext, timeout: float) -> Any:
    """Returns the conversation that has the id now, or None."""
    asked = request("GET", path("contexts", context.id), {"incarnation": True})
    try:
        return await context._transport.call(asked, timeout, "version")
    except FastpacaError as error:
        if error.code != "context_not_found":
            raise
        return None
