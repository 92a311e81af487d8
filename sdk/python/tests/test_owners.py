"""No method serves another user's chat in silence, wherever its owner is passed."""

import inspect
import unittest
import uuid
import warnings
from collections.abc import Awaitable, Callable
from typing import Any

from stage import URLS

from fastpaca import AsyncClient, AsyncContext, FastpacaError, FastpacaWarning
from fastpaca.agents import FastpacaSession

MESSAGE = {"id": "m", "role": "user", "content": "salary"}
ITEM = {"role": "user", "content": "salary"}
U7, U8 = {"user": "u7"}, {"user": "u8"}
NOT_FOUND = "context_not_found"
REJECTED = "names for_owner"

#: The methods of a conversation that accept an owner, and their result for another user. Python
#: itself rejects one for all others.
METHODS = {
    "append": REJECTED,
    "append_all": REJECTED,
    "put_message": REJECTED,
    "upsert": REJECTED,
    "turn": REJECTED,
    "get_or_create": NOT_FOUND,
    "create": "context_exists",
    "put": REJECTED,
}


async def outcome(call: Callable[..., Awaitable[object]], *args: Any, **named: Any) -> str:
    """Returns the code of a call's error, REJECTED, "warns" or "works"."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("ignore")
        warnings.simplefilter("always", FastpacaWarning)
        try:
            await call(*args, **named)
        except FastpacaError as error:
            return error.code
        except TypeError as error:
            return REJECTED if "for_owner" in str(error) else str(error)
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

    async def test_a_handle_acts_for_its_last_get_or_create_that_has_succeeded(self) -> None:
        chat = await self.new_chat(U7)
        await chat.get_or_create(owner=U7)
        self.assertEqual(await outcome(chat.get_or_create, owner=U8), NOT_FOUND)
        self.assertEqual(await outcome(chat.append, MESSAGE), "works")
        await self.client().context(chat.id).patch_metadata(U8)
        self.assertEqual(await outcome(chat.window), NOT_FOUND)
        await chat.get_or_create(owner=U8)
        self.assertEqual(await outcome(chat.window), "works")

    async def test_merge_metadata_cannot_replace_an_owner(self) -> None:
        chat = self.client().context(uuid.uuid4())
        with self.assertWarnsRegex(FastpacaWarning, 'overruled "merge_metadata.user"'):
            await chat.get_or_create(owner=U7, merge_metadata={**U8, "title": "Stock"})
        with self.assertWarnsRegex(FastpacaWarning, 'overruled "metadata.user"'):
            await self.client().for_owner(U7).context(chat.id).patch_metadata(U8)
        self.assertEqual((await chat.info())["metadata"], {**U7, "title": "Stock"})

    async def test_a_handle_with_an_owner_rejects_a_transfer(self) -> None:
        client = self.client()
        id = (await self.new_chat(U7)).id
        found = await client.get(id, U7)
        for chat in (found, found.with_timeout(5), await client.get_or_create(id, owner=U7)):
            before = await chat.info()
            for other in (U8, {"user": None}):
                for transfer in (
                    chat.patch_metadata(other),
                    chat.put(metadata=other),
                    chat.put(merge_metadata=other),
                    chat.fork(uuid.uuid4(), metadata=other),
                    chat.fork(uuid.uuid4(), merge_metadata=other),
                ):
                    with self.assertRaisesRegex(ValueError, '"user".*a client without an owner'):
                        await transfer
            self.assertEqual(await chat.info(), before)
            self.assertEqual(await outcome(chat.patch_metadata, {**U7, "title": "Stock"}), "works")

    async def test_the_owner_of_a_client_overrules_also_after_get(self) -> None:
        id = (await self.new_chat(U7)).id
        chat = await self.client().for_owner(U7).get(id, U7)
        self.assertEqual(await outcome(chat.patch_metadata, U8), "warns")
        self.assertEqual((await chat.info())["metadata"], U7)

    async def test_messages_from_a_generator(self) -> None:
        # The SDK of OpenAI Agents has loaded pydantic, which converts generators.
        chat = self.client().for_owner(U7).context(uuid.uuid4())
        messages: Any = (ITEM for _ in range(2))
        await chat.append_all(messages, create=True)
        self.assertEqual((await chat.info())["last_seq"], 2)

    async def test_session_with_a_token_that_may_only_append(self) -> None:
        chat = await self.new_chat(U7)
        token = await self.client().create_token([chat.id], scopes=["append"])
        for owner, expected in ((U7, "works"), (U8, NOT_FOUND)):
            session = FastpacaSession(chat.id, self.client(api_key=token["token"]), owner=owner)
            self.assertEqual(await outcome(session.add_items, [ITEM]), expected)
        self.assertEqual((await chat.info())["last_seq"], 2)

    def test_session_rejects_an_owner_in_its_settings(self) -> None:
        with self.assertRaisesRegex(TypeError, "for_owner"):
            FastpacaSession("chat", context={"owner": U7})
