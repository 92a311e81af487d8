"""A chat is purged after the check of its owner, and another chat gets its id."""

import unittest
import uuid
from typing import Any

from stage import URLS

from fastpaca import AsyncClient, AsyncContext, FastpacaError
from fastpaca.agents import FastpacaSession

ANN, BOB = {"user": "ann"}, {"user": "bob"}
MESSAGE = {"id": "m", "role": "user", "content": "salary"}


class ReusedId(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.client = AsyncClient(URLS)
        self.addAsyncCleanup(self.client.close)
        self.chat = await self.client.get_or_create(uuid.uuid4(), owner=ANN)

    async def replace(self, metadata: dict[str, str]) -> AsyncContext:
        chat = self.client.context(self.chat.id)
        await chat.purge()
        await chat.create(metadata=metadata)
        await chat.append({"role": "user", "content": "Hello"})
        return chat

    async def assert_not_found(self, call: Any) -> None:
        with self.assertRaises(FastpacaError) as caught:
            await call
        self.assertEqual(caught.exception.code, "context_not_found")

    async def test_no_write_reaches_another_user(self) -> None:
        written = self.client.context(self.chat.id)
        await written.append(MESSAGE, create=True, settings={"owner": ANN})
        handles = [self.chat, written, await self.client.get(self.chat.id, ANN)]
        following = await self.replace(BOB)
        before = await following.info()
        for chat in handles:
            await self.assert_not_found(chat.with_timeout(10).append(MESSAGE))
            await self.assert_not_found(chat.turn(MESSAGE))
            await self.assert_not_found(chat.upsert([MESSAGE]))
            await self.assert_not_found(chat.patch_metadata({"title": "salary"}))
            draft = chat.draft()
            draft.write("salary")
            await self.assert_not_found(draft.end())
            self.assertFalse((await following.draft_state(draft.key))["open"])
        self.assertEqual(await following.info(), before)

    async def test_a_purge_that_fails_changes_nothing(self) -> None:
        with self.assertRaises(FastpacaError):
            await self.chat.purge(if_version=99)
        await self.replace(BOB)
        await self.assert_not_found(self.chat.append(MESSAGE))

    async def test_a_run_of_an_agent_does_not_either(self) -> None:
        session = FastpacaSession(self.chat.id, self.client, owner=ANN)
        await session.get_items()
        following = await self.replace(BOB)
        await self.assert_not_found(session.add_items([{"role": "user", "content": "salary"}]))
        self.assertEqual((await following.info())["last_seq"], 1)

    async def test_a_new_chat_of_the_user_or_of_nobody_is_written(self) -> None:
        for metadata in (ANN, {}):
            await self.replace(metadata)
            self.assertEqual((await self.chat.append(MESSAGE))["seq"], 2)
        await self.client.context(self.chat.id).purge()
        self.assertEqual((await self.chat.append(MESSAGE, create=True))["seq"], 1)

    async def test_a_chat_that_the_handle_has_created_is_written(self) -> None:
        await self.client.context(self.chat.id).purge()
        await self.chat.create(owner=BOB)
        self.assertEqual((await self.chat.append(MESSAGE))["seq"], 1)
