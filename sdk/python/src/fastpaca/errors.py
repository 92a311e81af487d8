"""The error that every failed call raises."""

from __future__ import annotations

from typing import Any

from .types import AppendedAll


class FastpacaError(Exception):
    """A call that failed. `code` is for programs, `message` says what to change.

    The codes are those of the API, such as "conflict" or "context_not_found". Without an answer the
    `status` is 0 and the code "no_answer". "unexpected_answer" came from something else than a
    Fastpaca server that can be trusted, such as a proxy. "server_too_old" says that the server is
    of an earlier release than this client.

    `repeated` says that an earlier attempt of this call may have been carried out. It matters only
    to `claim_summary`: the claim that it meets can be its own.
    """

    def __init__(
        self,
        status: int,
        code: str,
        message: str,
        details: dict[str, Any] | None = None,
        repeated: bool = False,
    ) -> None:
        super().__init__(status, code, message, details, repeated)
        self.status = status
        self.code = code
        self.message = message
        self.repeated = repeated
        #: Set if `turn` has appended its messages and only the window failed.
        self.appended: AppendedAll | None = None
        #: All members of the server's answer.
        self.details: dict[str, Any] = details or {}

        self.version: int | None = self.details.get("version")
        self.metadata_version: int | None = self.details.get("metadata_version")
        self.needed_tokens: int | None = self.details.get("needed_tokens")
        self.last_seq: int | None = self.details.get("last_seq")
        self.through_seq: int | None = self.details.get("through_seq")
        self.expires_at: str | None = self.details.get("expires_at")
        self.offset: int | None = self.details.get("offset")

    def __str__(self) -> str:
        return f"{self.code} ({self.status}): {self.message}" if self.status else self.message


class FastpacaWarning(UserWarning):
    """A call succeeded, but part of it had no effect, such as a field that the server ignored."""
