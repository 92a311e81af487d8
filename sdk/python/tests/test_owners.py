"""No method serves another user's chat in silence, wherever its owner is passed."""

import inspect
import json
import unittest
import uuid
import warnings
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any
from unittest import mock

from stage import URLS

from fastpaca import AsyncClient, AsyncContext, FastpacaError, FastpacaWarning
from fastpaca._transport import Transport
from fastpaca.agents import FastpacaSession
from fastpaca.types import Appended

SHARED = Path(__file__).parent / "../../../client/testdata"
MESSAGE = {"id": "m", "role": "user", "content": "salary"}
ITEM = {"role": "user", "content": "salary"}
U7, U8 = {"user": "u7"}, {"user": "u8"}
NOT_FOUND = "context_not_found"

#: The methods of a conversation that accept an owner, and their result for another user. Python
#: itself rejects one for all others.
METHODS = {
    "append": NOT_FOUND,
    "append_all": NOT_FOUND,
    "put_message": NOT_FOUND,
    "upsert": NOT_FOUND,
    "turn": NOT_FOUND,
    "get_or_create": NOT_FOUND,
    "create": "context_exists",
    "put": "warns",
}
SESSION_CALLS = {"add_items": ([ITEM],), "get_items": (), "pop_item": (), "clear_session": ()}


async def outcome(call: Callable[..., Awaitable[object]], *args: Any, **named: Any) -> str:
    """Returns the code of a call's error, "warns" or "works"."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("ignore")
        warnings.simplefilter("always", FastpacaWarning)
        try:
            await call(*args, **named)
        except FastpacaError as error:
            return error.code
    return "warns" if caught else "works"


class Owners(unittest.IsolatedAsyncioTestCase):
    def client(self, **options: Any) -> AsyncClient:
        client = AsyncClient(URLS, **options)
        self.addAsyncCleanup(client.close)
        return client

    async def new_chat(self, metadata: dict[str, Any]) -> AsyncContext:
        """Returns a chat of a new client, which has not warned yet."""
        chat = self.client().context(uuid.uuid4())
        await chat.append(MESSAGE, create=True, settings={"metadata": metadata})
        return chat

    async def test_every_method(self) -> None:
        accepting = {}
        for name, method in inspect.getmembers(AsyncContext, inspect.isfunction):
            parameters = inspect.signature(method).parameters
            if not name.startswith("_") and {"owner", "settings"} & parameters.keys():
                accepting[name] = parameters
        self.assertEqual(accepting.keys(), METHODS.keys())
        for name, parameters in accepting.items():
            places: list[dict[str, Any]] = [{"owner": U8}]
            if "create" in parameters:
                first = {"message": MESSAGE} if "message" in parameters else {"messages": [MESSAGE]}
                places = [{**first, "create": c, "settings": {"owner": U8}} for c in (False, True)]
            for place in places:
                with self.subTest(name=name, place=place):
                    chat = await self.new_chat(U7)
                    self.assertEqual(await outcome(getattr(chat, name), **place), METHODS[name])
                    info = await chat.info()
                    self.assertEqual((info["version"], info["metadata"]), (1, U7))

    async def test_shared_cases(self) -> None:
        for case in json.loads((SHARED / "owners.json").read_text()):
            chat = await self.new_chat(case["stored"])
            settings = {"owner": case["owner"]}
            result = await outcome(chat.turn, MESSAGE, create=True, settings=settings)
            self.assertEqual(result, case["result"].replace("fails", NOT_FOUND), case)

    async def test_a_handle_checks_once_and_again_for_another_user_or_chat(self) -> None:
        chat = await self.new_chat(U7)

        async def turn(handle: AsyncContext, owner: dict[str, Any]) -> str:
            return await outcome(handle.turn, MESSAGE, create=True, settings={"owner": owner})

        await turn(chat, U7)
        for checked in (chat, chat.with_timeout(20), await self.client().get(chat.id, U7)):
            with mock.patch.object(
                Transport, "call", autospec=True, side_effect=Transport.call
            ) as call:
                self.assertEqual(await turn(checked, U7), "works")
            self.assertEqual(call.call_count, 1)
        self.assertEqual(await turn(chat, U8), NOT_FOUND)
        with self.assertRaisesRegex(ValueError, "owner needs a value"):
            await turn(chat, {"user": None})

        await self.client().context(chat.id).purge()
        self.assertEqual(await turn(chat, U7), "works")
        await chat.patch_metadata(U8)
        self.assertEqual(await turn(chat, U7), NOT_FOUND)

    async def test_merge_metadata_cannot_replace_an_owner(self) -> None:
        settings = {"owner": U7, "merge_metadata": {**U8, "title": "Stock"}}
        first, second = (self.client().context(uuid.uuid4()) for _ in range(2))
        await first.get_or_create(**settings)
        await second.append(MESSAGE, create=True, settings=settings)
        for chat in (first, second):
            self.assertEqual((await chat.info())["metadata"], {**U7, "title": "Stock"})

    async def test_a_token_that_may_only_append_still_works(self) -> None:
        chat = await self.new_chat(U7)
        token = await self.client().create_token([chat.id], scopes=["append"])
        browser = self.client(api_key=token["token"]).context(chat.id)
        await outcome(browser.append, MESSAGE, create=True, settings={"owner": U7})
        self.assertEqual((await chat.info())["last_seq"], 2)

    async def test_a_handle_asks_only_once_with_a_token_that_may_not_read(self) -> None:
        chat = await self.new_chat(U7)
        token = await self.client().create_token([chat.id], scopes=["append"])
        browser = self.client(api_key=token["token"]).context(chat.id)
        await outcome(browser.append, MESSAGE, create=True, settings={"owner": U7})
        for handle in (browser, browser.with_timeout(20)):
            with mock.patch.object(
                Transport, "call", autospec=True, side_effect=Transport.call
            ) as call:
                await handle.append(MESSAGE, create=True, settings={"owner": U7})
            self.assertEqual(call.call_count, 1)

    async def test_a_keyed_write_repeats_one_of_0_10_0(self) -> None:
        settings: Any = {"owner": U7, "token_budget": 5000}
        for has_token in (False, True):
            chat = await self.new_chat(U7)
            record = (await chat.window(record=True))["record"]
            reply = {"role": "assistant", "content": "Hi"}
            # That release sent the settings unchanged, and before the record.
            body = {"message": reply, "context": settings, "record": record}
            token = await self.client().create_token([chat.id], scopes=["append"])
            login = {"api_key": token["token"]} if has_token else {}
            old, job = (self.client(**login).context(chat.id) for _ in range(2))
            sent: Any = {"params": {"create": True}, "body": body, "key": "k"}
            await outcome(old._call, Appended, "POST", "messages", **sent)
            result = await outcome(
                job.append, reply, create=True, key="k", settings=settings, record=record
            )
            self.assertEqual(result, "warns" if has_token else "works")
            self.assertEqual((await chat.info())["last_seq"], 2)

    async def test_messages_from_a_generator(self) -> None:
        # The SDK of OpenAI Agents has loaded pydantic, which converts generators.
        chat = self.client().context(uuid.uuid4())
        messages: Any = (ITEM for _ in range(2))
        await chat.append_all(messages, create=True, settings={"owner": U7})
        self.assertEqual((await chat.info())["last_seq"], 2)

    async def test_a_browser_token_starts_a_chat_whose_settings_name_an_owner(self) -> None:
        token = await self.client().create_token(owner=U7, scopes=["view", "send"])
        chat = self.client(api_key=token["token"]).context(uuid.uuid4())
        await outcome(chat.append, MESSAGE, create=True, settings={"owner": U7})
        info = await self.client().context(chat.id).info()
        self.assertEqual((info["last_seq"], info["metadata"]), (1, U7))

    async def test_session_with_a_token_that_may_only_append(self) -> None:
        chat = await self.new_chat(U7)
        token = await self.client().create_token([chat.id], scopes=["append"])
        cases = [({"context": {"owner": U7}}, "warns"), ({"owner": U7}, "forbidden")]
        for place, expected in cases:
            session = FastpacaSession(chat.id, self.client(api_key=token["token"]), **place)
            self.assertEqual(await outcome(session.add_items, [ITEM]), expected)
        self.assertEqual((await chat.info())["last_seq"], 2)

    async def test_session(self) -> None:
        # The hooks read through get_items, or read nothing.
        hooks = {"run_options", "window_filter", "input_filter"}
        public = {name for name in vars(FastpacaSession) if not name.startswith("_")}
        self.assertEqual(public - hooks, SESSION_CALLS.keys())
        merged = {"merge_metadata": {"user": "another"}}
        for place in (
            lambda owner: {"owner": owner, "context": merged},
            lambda owner: {"context": {"owner": owner, **merged}},
        ):
            id = str(uuid.uuid4())
            for owner, expected in ((U7, "works"), (U8, NOT_FOUND)):
                for name, args in SESSION_CALLS.items():
                    session = FastpacaSession(id, self.client(), **place(owner))
                    self.assertEqual(await outcome(getattr(session, name), *args), expected, name)

    async def test_session_of_a_chat_without_an_owner(self) -> None:
        for name, args in SESSION_CALLS.items():
            chat = await self.new_chat({})
            session = FastpacaSession(chat.id, self.client(), context={"owner": U7})
            self.assertEqual(await outcome(getattr(session, name), *args), "warns", name)
