"""Describes the error of a model call for the server, which decides what follows."""

from __future__ import annotations

import json
from collections.abc import Mapping

#: Frameworks and their middleware wrap the provider's error.
CAUSES_MAX = 8
#: The part of a message that the server searches. A body needs more, since it must stay valid JSON.
MESSAGE_LENGTH_MAX = 16_384
BODY_LENGTH_MAX = 65_536


def describe_failure(error: BaseException, is_private: bool) -> dict[str, object]:
    """With `is_private`, the result has no text that may quote the conversation."""
    causes = [error]
    while causes[-1].__cause__ and len(causes) < CAUSES_MAX:
        causes.append(causes[-1].__cause__)
    reported = next((cause for cause in causes if _status_of(cause)), error)
    body = None if is_private else getattr(reported, "body", None)
    codes = {name: getattr(reported, name, None) for name in ("code", "type", "param")}
    lines = [type(one).__name__ + ("" if is_private else f": {one}") for one in causes]
    return {
        "status": _status_of(reported),
        "body": json.dumps(body or codes, skipkeys=True, default=repr)[:BODY_LENGTH_MAX],
        "message": "\n".join(lines)[:MESSAGE_LENGTH_MAX],
    }


def _status_of(error: BaseException) -> int | None:
    """Returns the HTTP status of an error, in the field of any SDK."""
    response = getattr(error, "response", None)
    of_aws = response.get("ResponseMetadata", {}) if isinstance(response, Mapping) else {}
    statuses = (
        getattr(error, "status_code", None),
        getattr(error, "code", None),  # Google
        getattr(response, "status_code", None),
        of_aws.get("HTTPStatusCode"),
    )
    return next((status for status in statuses if isinstance(status, int)), None)
