"""Checks that a conversation is that of a user."""

from __future__ import annotations

import json
from collections.abc import Mapping

from ._json import encode
from .errors import FastpacaError
from .types import ContextInfo


def stored_owner(owner: Mapping[str, object]) -> dict[str, object]:
    """Returns an owner as the metadata holds it: a UUID is a string there."""
    # Without a user, every context that lacks an owner would match.
    if not owner or any(value is None for value in owner.values()):
        raise ValueError('owner needs a value for each field, as in {"user": "u7"}')
    stored: dict[str, object] = json.loads(encode(dict(owner)))
    return stored


def has_owner(info: ContextInfo, owner: Mapping[str, object]) -> bool:
    """Reports whether a conversation is that of this user."""
    return all(_same(info["metadata"].get(name), value) for name, value in owner.items())


def _same(stored: object, wanted: object) -> bool:
    """An integer equals its decimal string, as in lists."""
    if isinstance(stored, bool) or isinstance(wanted, bool):
        return stored is wanted  # to Python, True is the integer 1
    if {type(stored), type(wanted)} == {int, str}:
        return str(stored) == str(wanted)
    return stored == wanted


def check_owner(info: ContextInfo, owner: Mapping[str, object], *, active: bool = False) -> None:
    """Fails as for a missing conversation, so that ids cannot be probed."""
    if not has_owner(info, owner) or (active and info["status"] != "active"):
        raise FastpacaError(404, "context_not_found", "no chat of this user has this id")
