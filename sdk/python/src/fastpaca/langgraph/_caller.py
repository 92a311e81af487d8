"""Finds the owner of a saver's call, which may also be in the settings of a new thread.

A function for those settings may be slow, or hand them over only once. So it runs for an existing
thread only after one of its results has had "owner", and for a missing thread only at the creation.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping

from .._adapters import ownership_of
from .._owner import Ownership, stated_owner
from ..types import Settings


class Caller:
    """The user for whom one call runs, if the call's arguments name that user."""

    def __init__(self, ownership: Ownership) -> None:
        self._ownership = ownership

    def may_have_owner(self) -> bool:
        """Never runs the function for the settings."""
        return bool(self._ownership)

    def ownership(self) -> Ownership:
        """Returns the owner that an existing thread must have."""
        return self._ownership

    def ownership_of_new(self, settings: Settings) -> Ownership:
        """Returns the owner of a thread that the call creates with these settings."""
        return self._ownership


class FunctionCaller(Caller):
    """A caller whose settings come from a function.

    All callers of a saver share `names_owners`, which is set once a result has had "owner".
    """

    def __init__(
        self,
        context: object,
        required: Mapping[str, object],
        settings: Callable[[], object],
        names_owners: threading.Event,
    ) -> None:
        super().__init__(ownership_of(context, required, None))
        self._context = context
        self._settings = settings
        self._names_owners = names_owners
        self._has_settings = False

    def may_have_owner(self) -> bool:
        return bool(self._ownership) or self._names_owners.is_set()

    def ownership(self) -> Ownership:
        if self._has_settings or not self._names_owners.is_set():
            return self._ownership
        try:
            settings = self._settings()
        except Exception:  # noqa: BLE001
            # It may expect the config of a run, which `get_state` and `delete_thread` lack.
            settings = None
        return self._adopt(settings)

    def ownership_of_new(self, settings: Settings) -> Ownership:
        ownership = self._adopt(settings)
        if "owner" in settings:
            self._names_owners.set()
            if not ownership.required:
                ownership.warn_checked_late()
        return ownership

    def _adopt(self, settings: object) -> Ownership:
        if None in stated_owner(settings).values():
            settings = {"owner": None}  # only warns
        self._has_settings = True
        self._ownership = ownership_of(self._context, self._ownership.required, settings)
        return self._ownership
