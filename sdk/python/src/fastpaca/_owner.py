"""Owners, and the header by which the server keeps a client within one user's conversations."""

from __future__ import annotations

from collections.abc import Mapping

import httpx

from ._response import UNEXPECTED
from .errors import FastpacaError

OWNER_HEADER = "X-Fastpaca-Owner"
_CHECKED_HEADER = "X-Fastpaca-Owner-Checked"
#: Errors that a proxy may send, or a node before it reads the header. They say nothing of a
#: conversation.
_EARLY_STATUSES = frozenset((401, 403, 408, 413, 429, 431))


def reject_owner_in(settings: object) -> None:
    """Fails for an owner among the settings of a conversation.

    Ignoring it would let every user in.
    """
    if isinstance(settings, Mapping) and "owner" in settings:
        raise TypeError(
            'the settings of a conversation accept no "owner"; use a client from'
            ' for_owner({"user": "u7"})'
        )


def require_checked(response: httpx.Response) -> None:
    """Fails unless a response confirms the header, or is an error that needs no confirmation."""
    status = response.status_code
    is_exempt = 300 <= status < 400 or status >= 500 or status in _EARLY_STATUSES
    if is_exempt or response.headers.get(_CHECKED_HEADER) == "true":
        return
    # The response's own status could pass for a missing conversation, or for a reason to retry.
    raise FastpacaError(
        501,
        UNEXPECTED,
        "the server did not check the owner; upgrade the server, and let proxies pass"
        f" {OWNER_HEADER} and {_CHECKED_HEADER} on",
    )
