"""Judges the names that a server has ignored in a request."""

from __future__ import annotations

import urllib.parse

import httpx

from ._request import Request
from .errors import FastpacaError

#: A current server ignores these too: for a token with the scope "view", or in a page of the log.
#: An earlier one may ignore "brief", which only saves bytes.
_CONDITIONAL = ("incarnation", "state", "format", "limit", "before_seq", "brief")
#: "..." stands for further names. Only writes need the incarnation, so a token that may only view
#: misses nothing.
_HARMLESS = ("", "...", "incarnation", "brief")


def ignored_in(request: Request, response: httpx.Response) -> list[str]:
    """Returns the names that deserve a warning.

    Fails if one is a parameter that a method of this client has sent.
    """
    header = response.headers.get("x-fastpaca-ignored")
    if header is None:
        return []
    names = [name.strip() for name in header.split(",")]
    query = "" if request.is_raw else request.path.partition("?")[2]
    parameters = urllib.parse.parse_qs(query, keep_blank_values=True)
    for name in names:
        if name in parameters and name not in _CONDITIONAL:
            problem = f'the server is older than this client, and has ignored "{name}"'
            raise FastpacaError(501, "server_too_old", f"{problem}; upgrade the server")
    return [name for name in names if name not in _HARMLESS]
