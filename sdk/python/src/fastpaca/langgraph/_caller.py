"""Finds the owner of a saver's call, which may also be in the settings of a new thread.

A function for those settings may be slow, or hand them over only once. So for a missing thread it
runs only at the creation. For existing threads it runs until its first result, and from then on
only if a result has had "owner".
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from langchain_core.runnables import RunnableConfig

from .._adapters import ownership_of
from .._owner import Ownership
from ..types import Settings
from ._run import Run

#: The keys of configs that a saver remembers. With others, each run calls the function once.
KEYS_KEPT = 1024


class Caller:
    """The user for whom one call runs, if the call's arguments name that user, and its run."""

    def __init__(self, ownership: Ownership, run: Run | None = None) -> None:
        self._ownership = ownership
        self.run = run

    def may_have_owner(self) -> bool:
        """Never runs the function for the settings."""
        return bool(self._ownership)

    def ownership(self) -> Ownership:
        """Returns the owner that an existing thread must have."""
        return self._ownership

    def ownership_of_new(self, settings: Settings) -> Ownership:
        """Returns the owner of a thread that the call creates with these settings."""
        return self._ownership


class FunctionResults:
    """What a saver has learned from the results of its function."""

    def __init__(self) -> None:
        self.names_owners = False
        # The keys of the configs whose results had no owner. A config with another key may name a
        # user whom those lacked, as a run does after an administrator's `get_state`.
        self._keys: frozenset[str] = frozenset()

    def are_conclusive_for(self, config: RunnableConfig) -> bool:
        return self.names_owners or _keys_of(config) <= self._keys

    def note(self, config: RunnableConfig, settings: object) -> None:
        if isinstance(settings, Mapping) and "owner" in settings:
            self.names_owners = True
        elif len(self._keys) < KEYS_KEPT:
            self._keys |= _keys_of(config)


def _keys_of(config: RunnableConfig) -> set[str]:
    """Returns the keys that the application has given a value, and always "thread_id"."""
    given = (str(key) for key, value in config.get("configurable", {}).items() if _is_set(value))
    return {"thread_id", *(key for key in given if not key.startswith(("__", "checkpoint_")))}


def _is_set(value: object) -> bool:
    # Other types may reject a test for truth, as a DataFrame does.
    if isinstance(value, (str, bytes, int, float, list, tuple, dict)):
        return bool(value)
    return value is not None


class FunctionCaller(Caller):
    """A caller whose settings come from a function. All callers of a saver share `results`."""

    def __init__(
        self,
        context: object,
        required: Mapping[str, object],
        run: Run | None,
        config: RunnableConfig,
        settings: Callable[[RunnableConfig], object],
        results: FunctionResults,
    ) -> None:
        super().__init__(ownership_of(context, required, None), run)
        self._context = context
        self._config = config
        self._settings = settings
        self._results = results
        self._has_settings = False

    def may_have_owner(self) -> bool:
        return bool(self._ownership) or self._needs_settings()

    def _needs_settings(self) -> bool:
        if self._results.are_conclusive_for(self._config):
            return self._results.names_owners
        # A function that fails for every existing thread never has a result.
        return not (self.run and self.run.has_asked_for_owner)

    def ownership(self) -> Ownership:
        if self._has_settings or not self._needs_settings():
            return self._ownership
        if self.run:
            self.run.has_asked_for_owner = True
        try:
            settings = self._settings(self._config)
        except Exception:  # noqa: BLE001
            # It may expect the config of a run, which `get_state` and `delete_thread` lack.
            return self._adopt(None)
        self._results.note(self._config, settings)
        return self._adopt(settings)

    def ownership_of_new(self, settings: Settings) -> Ownership:
        self._results.note(self._config, settings)
        return self._adopt(settings)

    def _adopt(self, settings: object) -> Ownership:
        self._ownership = ownership_of(self._context, self._ownership.required, settings)
        self._has_settings = True
        return self._ownership
