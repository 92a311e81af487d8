"""Conversations of the OpenAI Agents SDK.

    from fastpaca.agents import FastpacaSession

    session = FastpacaSession("chat-1")
    result = await Runner.run(agent, "Is the A-19 in stock?", session=session)

The SDK's `Session` is a protocol, so this module does not import it.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Any

from ._adapters import BATCH as BATCH
from ._adapters import batches, settings_for, window_of
from ._client import AsyncClient
from ._context import AsyncContext
from ._fit import Kind, Measure, estimate, fit
from ._foreign import convert_foreign
from ._json import plain
from .errors import FastpacaError
from .types import Id, Message, Settings

#: Fields that the server writes.
RESERVED = frozenset(("seq", "token_count", "inserted_at", "metadata"))
#: The field that holds an item's own values of these.
OWN = "item_members"
#: Fields that only the messages of other formats have, and how the types of items' parts begin.
_FOREIGN_FIELDS = ("parts", "tool_calls", "function_call", "images", "callId", "data", "kwargs")
_PART_TYPES = ("input_", "output_", "refusal", "reasoning_text")
#: Steps of Gemini's Interactions, which have a type and no role as items do.
_INTERACTION_TYPES = ("user_input", "model_output", "thought", "function_result")
#: Budget and policy of a context that was created without settings.
_UNCONFIGURED = (8000, {"strategy": "last_n", "config": {"limit": 200}})


class FastpacaSession:
    """A session that is a conversation in the store, which the attribute `context` gives access to.

    Without `budget_tokens` the agent gets the whole history, as from the SDK's own sessions. With
    it the agent gets the window: the items that fit, and a summary in place of older ones. A run
    reads it once, so also pass `input_filter` to the run.

    The argument `context` has settings for a new conversation, such as its owner in `metadata`.
    """

    def __init__(
        self,
        session_id: Id,
        client: AsyncClient | None = None,
        *,
        budget_tokens: int | None = None,
        session_settings: Any = None,
        context: Settings | None = None,
    ) -> None:
        self.context: AsyncContext = (client or AsyncClient()).context(session_id)
        self.session_id = self.context.id
        self.session_settings = session_settings
        self.budget_tokens = budget_tokens
        self._settings = context
        self._configured = False
        self._scale = 1.0  # the server's count for each estimated token of the last window
        # What the model has got in the current run, unless that is not known exactly.
        self._record: dict[str, Any] | None = None

    async def get_items(self, limit: int | None = None) -> list[Any]:
        """Returns the newest items, oldest first.

        A `limit` reads the history regardless of the budget, unless it is that of
        `session_settings`, which the runner passes on every run. Then both apply.
        """
        configured = getattr(self.session_settings, "limit", None)
        limit = configured if limit is None else limit
        if limit == 0:
            return []
        first = -limit if limit is not None and limit > 0 else None
        try:
            if limit == configured and self.budget_tokens is not None:
                await self._configure()
                window = await window_of(self.context, self.budget_tokens, "responses", record=True)
                self._record = window.get("record")
                items = [_item(message) for message in window["messages"]]
                self._scale = window["used_tokens"] / sum(map(estimate, items)) if items else 1.0
                if len(items[first:]) < len(items):
                    self._record = None
                return items[first:]
            messages = self.context.messages(live=True, from_seq=first or 1)
            return (await self._items([one async for one in messages], first or 1))[first:]
        except FastpacaError as error:
            if error.code != "context_not_found":
                raise
            return []  # nothing has been added yet

    async def _items(self, stored: list[Message], from_seq: int) -> list[Any]:
        """Returns the items of the live view's messages from `from_seq` on."""
        converted = await convert_foreign(
            stored, _is_item, lambda: self.context._pages_in("responses", from_seq)
        )
        return [_item(message) for messages in converted for message in messages]

    def input_filter(self, call: Any) -> Any:
        """Keeps every model call of a run within `budget_tokens`, however many tools it calls.

        Pass it as `RunConfig(call_model_input_filter=session.input_filter)`. The session still
        stores all items.
        """
        data = call.model_data
        if self.budget_tokens is None:
            return data
        measures = [_measure(item) for item in data.input]
        # What precedes the question is from the window, which must not be cut while it fits.
        questions = (at for at, measure in enumerate(measures) if measure.kind == "user")
        for at in range(max(questions, default=0)):
            measures[at] = measures[at]._replace(tokens=measures[at].tokens * self._scale)
        budget = self.budget_tokens - (estimate(data.instructions) if data.instructions else 0)
        fitted = fit(data.input, measures, budget)
        if len(fitted) < len(data.input):
            self._record = None
        return dataclasses.replace(data, input=fitted)

    async def add_items(self, items: list[Any]) -> None:
        """Appends items. The first ones create the conversation."""
        settings = settings_for(self.budget_tokens, self._settings)
        for batch in batches([_message(item) for item in items]):
            try:
                await self._configure()
                done = await self.context.append_all(
                    batch, create=not settings, record=self._record
                )
            except FastpacaError as error:
                if error.code != "context_not_found":
                    raise
                await self.context.get_or_create(**settings)
                done = await self.context.append_all(batch)
            if self._record:  # a run may store its question and its steps before the reply
                self._record["sent"].append([done["results"][0]["seq"], done["results"][-1]["seq"]])

    async def _configure(self) -> None:
        """Gives the budget to a conversation that still has the server's default settings.

        Their policy keeps only 200 items. Sessions of version 0.2 created such conversations, and
        so does an application that sets only metadata. Other settings are left alone.
        """
        if self._configured or self.budget_tokens is None:
            return
        info = await self.context.info()
        if (info["token_budget"], info["policy"]) == _UNCONFIGURED:
            wanted = settings_for(self.budget_tokens, self._settings)
            try:
                await self.context.put(token_budget=wanted["token_budget"], policy=wanted["policy"])
            except FastpacaError as error:
                # A token may not change settings, and a deleted conversation is still readable.
                if error.code not in ("forbidden", "context_tombstoned"):
                    raise
        self._configured = True

    async def pop_item(self) -> Any | None:
        """Removes and returns the newest item."""
        while True:
            try:
                version = (await self.context.info())["version"]
                newest = [one async for one in self.context.messages(live=True, from_seq=-1)]
                if not newest:
                    return None
                items = await self._items(newest[:1], -1)
                await self.context.remove(newest[0]["seq"], if_version=version)
                if items:
                    return items[-1]
            except FastpacaError as error:
                if error.code == "context_not_found":
                    return None
                if error.code != "conflict":  # else somebody has written meanwhile
                    raise

    async def clear_session(self) -> None:
        """Removes all items. `context.purge` deletes them for good."""
        try:
            await self.context.rewrite(1)
        except FastpacaError as error:
            if error.code not in ("context_not_found", "message_not_found"):
                raise


def _is_item(message: Message) -> bool:
    """Reports whether a message has the format of Responses, which is that of the SDK's items."""
    content = message.get("content")
    parts = content if isinstance(content, list) else []
    return (
        message.get("role") in (None, "user", "assistant", "system", "developer")
        and message.get("type") not in _INTERACTION_TYPES
        and (message.get("type") != "function_call" or "call_id" in message)
        and not any(message.get(name) for name in _FOREIGN_FIELDS)
        and all(isinstance(p, dict) and str(p.get("type")).startswith(_PART_TYPES) for p in parts)
    )


def _measure(item: Any) -> Measure:
    fields = item if isinstance(item, Mapping) else plain(item)
    role, kind_of_item = fields.get("role"), fields.get("type") or ""
    kind: Kind = "reply"
    if role == "user":
        kind = "user"
    elif role in ("system", "developer") or kind_of_item == "compaction":
        kind = "system"  # a compaction is the provider's summary of everything before it
    elif kind_of_item.endswith(("_output", "_response")):
        kind = "result"
    return Measure(kind, estimate(fields), fields.get("call_id"))


def _message(item: Any) -> Message:
    if not isinstance(item, Mapping):
        item = plain(item)
    own = {name: value for name, value in item.items() if name in RESERVED}
    if not own:
        return dict(item)
    return {**{name: value for name, value in item.items() if name not in RESERVED}, OWN: own}


def _item(message: Message) -> dict[str, Any]:
    own = message.get(OWN, {})
    item = {name: value for name, value in message.items() if name not in RESERVED and name != OWN}
    return {**item, **own}
