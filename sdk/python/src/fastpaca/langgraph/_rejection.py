"""Reads the error of a model call: whether a file may have caused it, and which one."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping

from ._file_parts import File

#: The statuses with which providers reject a file, or say that they have lost it.
REJECTIONS = frozenset((400, 403, 404, 410, 413, 415, 422))
#: The codes with which providers block a prompt, as in the gateway. A call with less would work
#: around the filter.
POLICY_CODES = (
    "content_filter",
    "ResponsibleAIPolicyViolation",
    "content_policy_violation",
    "image_content_policy_violation",
    "misalignment_policy_violation",
    "cyber_policy",
    "bio_policy",
    "moderation_blocked",
    "data_inspection_failed",
)
#: Frameworks and their middleware wrap the provider's error.
CAUSES_MAX = 8
#: The part of an error that is searched.
TEXT_LENGTH_MAX = 16_384

#: LangChain raises a plain ValueError for a part that it cannot convert, so both must match.
_ABOUT_FILES = re.compile(r"(file|image|audio|video|document|mime|media)", re.IGNORECASE)
_ABOUT_SUPPORT = re.compile(
    r"support|implement|must|invalid|required|malformed|not recognized", re.IGNORECASE
)
#: Matches "image_url", but not "profile" or "documentation".
_FILE_WORD = re.compile(
    r"(?<![a-z])(file|image|photo|audio|video|document|pdf|mime|media)s?(?![a-z])", re.IGNORECASE
)
#: Matches only fields of JSON, because a message may quote the user.
_VERDICT = re.compile(rf'"(code|type|finish_reason)": "({"|".join(POLICY_CODES)})"')
_MEDIA_TYPES = re.compile(r"\b(?:image|audio|video|text|application)/[\w.+-]*\w")


def is_rejection(error: BaseException) -> bool:
    """Reports whether the same call without a file may succeed.

    That is not so for an outage or a content filter.
    """
    causes = _causes_of(error)
    if any(map(_is_verdict, causes)):
        return False
    for cause in causes:
        status = _status_of(cause)
        if status is not None:
            return status in REJECTIONS
    return any(map(_is_unconvertible, causes))


def speaks_of_files(error: BaseException) -> bool:
    """Reports whether an error says that a file is its cause."""
    causes = _causes_of(error)
    return bool(_FILE_WORD.search(_text_of(error))) or any(map(_is_unconvertible, causes))


def named_by(error: BaseException, files: list[File]) -> list[File]:
    """Returns the files whose URL, id or name an error has."""
    text = _text_of(error)
    named = [file for file in files if any(name in text for name in file.names)]
    # Providers may omit the query of a signed URL.
    return named or [
        file
        for file in files
        if any("://" in name and name.partition("?")[0] in text for name in file.names)
    ]


def of_type_in(error: BaseException, files: list[File]) -> list[File]:
    """Returns the files that an error blames by their media type."""
    types = set(_MEDIA_TYPES.findall(_text_of(error).lower()))
    # One type is the rejected one. Several are a list of the accepted ones.
    if len(types) > 1:
        return [file for file in files if file.media_type not in types]
    of_type = [file for file in files if file.media_type in types]
    # A URL may come without its type.
    return of_type or [file for file in files if types and not file.media_type]


def _causes_of(error: BaseException) -> list[BaseException]:
    causes = [error]
    while causes[-1].__cause__ and len(causes) < CAUSES_MAX:
        causes.append(causes[-1].__cause__)
    return causes


def _text_of(error: BaseException) -> str:
    return "\n".join(str(cause)[:TEXT_LENGTH_MAX] for cause in _causes_of(error))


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


def _is_verdict(error: BaseException) -> bool:
    if type(error).__name__ == "ContentPolicyViolationError":  # LiteLLM
        return True
    fields = {name: getattr(error, name, None) for name in ("code", "type", "body")}
    return bool(_VERDICT.search(json.dumps(fields, skipkeys=True, default=repr)))


def _is_unconvertible(error: BaseException) -> bool:
    # A subclass is about something else, such as a reply that does not fit its schema.
    if type(error) not in (ValueError, NotImplementedError):
        return False
    return bool(_ABOUT_FILES.search(str(error)) and _ABOUT_SUPPORT.search(str(error)))
