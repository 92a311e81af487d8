"""Builds requests."""

from __future__ import annotations

import re
import urllib.parse
import uuid
from collections.abc import Mapping
from typing import NamedTuple

from ._json import encode


class Request(NamedTuple):
    """A request to any node. `path` includes the query."""

    method: str
    path: str
    headers: dict[str, str]
    body: bytes
    #: The application has named the parameters, so one that the server ignores may be a typo.
    is_raw: bool = False


def request(
    method: str,
    path: str,
    params: Mapping[str, object] | None = None,
    body: object = None,
    key: str | uuid.UUID | None = None,
    headers: Mapping[str, str] | None = None,
) -> Request:
    """Makes a request. Every write gets an idempotency key, which its retries share."""
    named = {"Accept": "application/json", **(headers or {})}
    if method not in ("GET", "HEAD"):
        named["Idempotency-Key"] = str(uuid.uuid4() if key is None else key).strip(" ")
    if body is not None:
        named["Content-Type"] = "application/json"
    for name, value in named.items():
        if not value.isprintable():
            raise ValueError(f"{name} {value!r} has a control character; use printable text")
    path, _, given = path.partition("?")
    # httpx resolves the segments "." and "..": removing the message ".." would delete its context.
    path = re.sub(r"(?<=/)\.\.?(?=/|$)", lambda dots: "%2E" * len(dots[0]), path)
    query = urllib.parse.urlencode(
        {name: _parameter(value) for name, value in (params or {}).items() if value is not None}
    )
    if query := "&".join(part for part in (given, query) if part):
        path += "?" + query
    return Request(method, path, named, b"" if body is None else encode(body))


def _parameter(value: object) -> object:
    return str(value).lower() if isinstance(value, bool) else value


def path(*segments: str | uuid.UUID) -> str:
    """Joins segments below /v1, escaping the slashes inside each."""
    texts = (str(segment) if isinstance(segment, uuid.UUID) else segment for segment in segments)
    return "/v1/" + "/".join(urllib.parse.quote(text, safe="") for text in texts)
