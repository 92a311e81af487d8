"""Sends a write that has the settings of a new conversation, and checks the owner in them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from contextlib import nullcontext
from typing import TYPE_CHECKING, TypeVar, cast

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
    params: Params | None = None,
) -> T:
    """Calls `write` with `params` and `body`, unless the conversation is another user's.

    Only the first write of a handle takes another request for that. The settings, the body's
    "context", are sent unchanged, because the server compares the body of a repeated key.
    """
    checks, warn = context._transport.checks, context._transport.warnings.once
    settings = cast("Settings | None", body["context"])
    owner = Ownership(stated=checks.owner_in(settings), warn=warn)
    if isinstance(settings, Mapping) and "owner" in settings:
        settings = with_owner_fields(settings, owner.fields)
    checks.settings(settings)
    if owner:
        body = plain(body)  # it is read more than once, and may have a generator

    def send(*, creates: bool) -> Awaitable[T]:
        query = {"create": creates or None, **(params or {})}
        return write(params=query, body=body)

    if not owner or context._forbidden_owner == owner.fields:
        return await send(creates=create)
    if context._checked_owner == owner.fields:
        try:
            return await send(creates=False)
        except FastpacaError as error:
            if not create or error.code != "context_not_found":
                raise
    try:
        # A reply also waits for the check.
        priority = begun_work() if ends_in_output(body) else nullcontext()
        with priority, pinning(context, owner.fields):
            owner.check(await _read(context, create, settings))
    except FastpacaError as error:
        if error.code != "forbidden":
            raise
        owner.warn_unchecked()  # the server checks the conversations of a token itself
        context._forbidden_owner = owner.fields
        return await send(creates=create)
    context._checked_owner = owner.fields
    return await send(creates=False)


async def _read(context: AsyncContext, create: bool, settings: Settings | None) -> ContextInfo:
    return await (context.get_or_create(**(settings or {})) if create else context.info())
