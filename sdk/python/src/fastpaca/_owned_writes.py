"""Sends a write that has the settings of a new conversation, and checks the owner in them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from contextlib import nullcontext
from typing import TYPE_CHECKING, TypeVar

from ._json import plain
from ._owner import Ownership, with_owner_fields
from ._pages import Params
from ._pin import pinning
from ._work import begun_work, ends_in_output
from .errors import FastpacaError
from .types import ContextInfo, Settings

if TYPE_CHECKING:
    from ._context import AsyncContext

T = TypeVar("T")


async def write_with_settings(
    context: AsyncContext,
    write: Callable[..., Awaitable[T]],
    body: Mapping[str, object],
    create: bool,
    settings: Settings | None,
    params: Params | None = None,
) -> T:
    """Calls `write` with `params` and `body`, unless the conversation is another user's.

    Only the first write of a handle takes another request for that.
    """
    checks, warn = context._transport.checks, context._transport.warnings.once
    owner = Ownership(stated=checks.owner_in(settings), warn=warn)
    if isinstance(settings, Mapping) and "owner" in settings:
        settings = with_owner_fields(settings, owner.fields)
    checks.settings(settings)

    def write_unchecked() -> Awaitable[T]:
        creating = {"create": create or None, **(params or {})}
        return write(params=creating, body={**body, "context": settings})

    if not owner:
        return await write_unchecked()
    if context._checked_owner == owner.fields:
        try:
            return await write(params=params, body=body)
        except FastpacaError as error:
            if not create or error.code != "context_not_found":
                raise
    try:
        # A reply also waits for the check.
        priority = begun_work() if ends_in_output(plain(body)) else nullcontext()
        with priority, pinning(context, owner.fields):
            owner.check(await _read(context, create, settings))
    except FastpacaError as error:
        if error.code != "forbidden":
            raise
        owner.warn_unchecked()  # the server checks the conversations of a token itself
        return await write_unchecked()
    context._checked_owner = owner.fields
    return await write(params=params, body=body)


async def _read(context: AsyncContext, create: bool, settings: Settings | None) -> ContextInfo:
    return await (context.get_or_create(**(settings or {})) if create else context.info())
