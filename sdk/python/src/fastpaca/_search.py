"""Sends a search, so that an older server gives an error instead of other hits."""

from __future__ import annotations

import re
from datetime import date
from typing import Any

from ._request import request
from ._transport import Transport
from .errors import FastpacaError
from .types import SearchResult

#: The parameters that came with `word*`. An older server rejects or ignores them.
_NEWER = ("per_context", "after", "before")
#: A word may end with a combining mark, which is not in \w.
_PREFIX_WORD = re.compile(r"(?:[^\W_]|[^\x00-\x7f])\*(?![^\W_])")
_NEEDS_SERVER = (
    "this server cannot search with word*, per_context, after or before; upgrade the server"
)


def time_of(time: str | date | None) -> str | None:
    return time.isoformat() if isinstance(time, date) else time


async def send_search(transport: Transport, params: dict[str, Any], timeout: float) -> SearchResult:
    if params["per_context"] is None and _PREFIX_WORD.search(str(params["q"])):
        # This limits nothing, but fails on a server that would overlook the star.
        params["per_context"] = 100
    sent = request("GET", "/v1/search", params, None)
    try:
        result: SearchResult = await transport.call(sent, timeout, "hits", required=_NEWER)
    except FastpacaError as error:
        if any(error.message.startswith(f'unknown parameter "{name}"') for name in _NEWER):
            raise FastpacaError(error.status, error.code, _NEEDS_SERVER) from error
        raise
    return result
