"""Ties the writes of a handle to the conversation that it has read.

A run takes long, and meanwhile the conversation may be purged and its id be used again. So each
write names the incarnation.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any
from urllib.parse import urlencode

from ._request import Request

if TYPE_CHECKING:
    from ._context import AsyncContext

#: The requests that accept the precondition.
_GUARDED = re.compile(
    r"(POST|PUT|PATCH) /v1/contexts/[^/?]+"
    r"(/messages(/[^/?]+)?|/rewrite|/compact|/summaries|/metadata)?(\?|$)"
)

_is_pinning = ContextVar("fastpaca_pinning", default=False)


@contextmanager
def pinning() -> Iterator[None]:
    """Makes `info` and `create` in the block tie their handle to the conversation they return."""
    token = _is_pinning.set(True)
    try:
        yield
    finally:
        _is_pinning.reset(token)


async def send_pinned(context: AsyncContext, asked: Request, timeout: float, expect: str) -> Any:
    """Is `Transport.call`, with the precondition if it is a write of a pinned handle."""
    transport = context._transport
    if _is_pinning.get():
        info = await transport.call(_with_parameter(asked, "incarnation", "true"), timeout, expect)
        context._incarnation = info.pop("incarnation", None)
        return info
    if context._incarnation and _GUARDED.match(f"{asked.method} {asked.path}"):
        asked = _with_parameter(asked, "if_incarnation", context._incarnation)
    return await transport.call(asked, timeout, expect)


def _with_parameter(asked: Request, name: str, value: str) -> Request:
    separator = "&" if "?" in asked.path else "?"
    return asked._replace(path=f"{asked.path}{separator}{urlencode({name: value})}")
