"""Remembers the conversations that a client has read. A reply to one of them is its own."""

from __future__ import annotations

import urllib.parse
from time import monotonic

from ._request import Request

#: The seconds that a turn stays open after the read of its messages. Providers' SDKs wait that long
#: for a slow model.
TURN_TIME = 600.0
#: Bounds each of the two generations.
MAX_TURNS = 20_000


class OpenTurns:
    """Has no lock, which a fork could inherit. A race costs a reply only its priority."""

    def __init__(self) -> None:
        # These have the time of the last read, by escaped id. A full `_newer` replaces `_older`.
        self._newer: dict[str, float] = {}
        self._older: dict[str, float] = {}

    def note(self, request: Request) -> None:
        """Remembers the conversation of a successful request, if that has read its messages."""
        context, below = split_context_path(request.path)
        is_read = below in ("context", "tail", "messages") and request.method.upper() == "GET"
        if context and (is_read or "window=true" in request.path.partition("?")[2].split("&")):
            self._add(context)

    def begin(self, id: str) -> None:
        """Is for an adapter whose framework reads the history, which may take no such request."""
        self._add(urllib.parse.quote(id, safe=""))

    def _add(self, context: str) -> None:
        if len(self._newer) >= MAX_TURNS:
            self._older, self._newer = self._newer, {}
        self._newer[context] = monotonic()

    def __contains__(self, context: str) -> bool:
        read_at = self._newer.get(context, self._older.get(context))
        return read_at is not None and monotonic() - read_at <= TURN_TIME


def split_context_path(path: str) -> tuple[str, str]:
    """Returns the escaped id in a path, and the route below it. Both are empty without an id."""
    if not path.startswith("/v1/contexts/"):
        return "", ""
    context, _, below = path.partition("?")[0].removeprefix("/v1/contexts/").partition("/")
    return context, below
