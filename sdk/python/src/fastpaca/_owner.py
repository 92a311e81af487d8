"""Checks that a conversation is that of a user."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any, cast

from ._json import encode
from .errors import FastpacaError
from .types import ContextInfo, Settings


def stored_owner(owner: Mapping[str, object]) -> dict[str, object]:
    """Returns an owner as the metadata holds it: a UUID is a string there."""
    # Without a user, every context that lacks an owner would match.
    if not owner or any(value is None for value in owner.values()):
        raise ValueError(
            'owner needs a value for each field, as in {"user": "u7"}; leave it out only for a call'
            " that may reach all users"
        )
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
        raise not_owned()


def not_owned() -> FastpacaError:
    return FastpacaError(404, "context_not_found", "no chat of this user has this id")


def with_owner_fields(given: Settings | None, owner: Mapping[str, object]) -> Settings:
    """Returns the settings of a new conversation, with the owner moved into the metadata."""
    others = {name: value for name, value in (given or {}).items() if name != "owner"}
    settings = cast(Settings, others)
    if not owner:
        return settings
    settings["metadata"] = {**(settings.get("metadata") or {}), **owner}
    merged = settings.get("merge_metadata") or {}
    if merged.keys() & owner.keys():  # the server applies it last, so it would replace the owner
        settings["merge_metadata"] = {name: merged[name] for name in merged if name not in owner}
    return settings


def stated_owner(settings: object) -> dict[str, object]:
    """Returns the owner that settings name, as the metadata holds it. It is empty without one.

    Fails for an owner without a user, as in {"owner": None}.
    """
    if not isinstance(settings, Mapping) or "owner" not in settings:
        return {}
    owner = settings["owner"]
    has_other_type = bool(owner) and not isinstance(owner, Mapping)
    return {} if has_other_type else stored_owner(owner)


class Ownership:
    """The owner that a call names. It is false if there is none.

    A conversation must have the `required` fields, which come from the argument `owner`. The
    `stated` ones come from settings. Conversations that earlier releases created with those
    settings lack them, so only another value fails.
    """

    def __init__(
        self,
        required: Mapping[str, object] | None = None,
        stated: Mapping[str, object] | None = None,
        warn: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.required = required or {}
        self.fields = {**(stated or {}), **self.required}
        self._stated = [name for name in self.fields if name not in self.required]
        self._warn = warn

    def __bool__(self) -> bool:
        return bool(self.fields)

    def arguments(self) -> dict[str, Any]:
        """Returns the argument `owner` for `get_or_create`, if there is a required one."""
        return {"owner": self.required} if self.required else {}

    def admits(self, info: ContextInfo) -> bool:
        """Reports whether the call may use this conversation."""
        return has_owner(info, self.required) and not self._names_another(info)

    def check(self, info: ContextInfo) -> None:
        """Fails unless the call may use this conversation."""
        check_owner(info, self.required)
        self.check_stated(info)

    def check_stated(self, info: ContextInfo) -> None:
        if self._names_another(info):
            raise not_owned()
        for name in self._stated:
            if info["metadata"].get(name) is None:
                self._warn(
                    f'cannot check the owner of a chat whose metadata lacks "{name}", so every user'
                    " gets in; add it with patch_metadata"
                )

    def warn_unchecked(self) -> None:
        """Reports that a token's rights prevent the check."""
        self._warn(
            "cannot check the owner in the settings, because the token may not read the chat"
        )

    def _names_another(self, info: ContextInfo) -> bool:
        present = [name for name in self._stated if info["metadata"].get(name) is not None]
        return not has_owner(info, {name: self.fields[name] for name in present})
