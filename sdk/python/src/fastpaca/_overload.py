"""Tells an overloaded store from the limit of one feature.

All clients share the cases in client/testdata/overload.json.
"""

from __future__ import annotations

import re

from .errors import FastpacaError

#: The paths of drafts, purges, forks and revocations. Each has a limit of its own.
_LIMITED_ROUTE = re.compile(
    r"/v1/(contexts/[^/?]+/(drafts/[^/?]+|fork|purge/if|([^?]+/)?purge)|purges|tokens/revoke)(\?|$)"
)


def is_store_overloaded(error: FastpacaError, path: str) -> bool:
    """Reports whether an error means that the client should send fewer requests.

    The server also returns "overloaded" at the limit of one feature, which must delay only that
    call.
    """
    if error.code != "overloaded":
        return False
    if _LIMITED_ROUTE.match(path):
        return "than its CPU can serve" in error.message
    # The edits of one conversation share their routes with other writes.
    return "edits of this context" not in error.message
