"""The pace of a draft, in fake time."""

import asyncio
import json
import selectors
import unittest
from types import SimpleNamespace
from unittest import mock

from fastpaca import FastpacaError
from fastpaca._asyncio import Asyncio
from fastpaca._draft import AsyncDraft


class Clock(selectors.DefaultSelector):
    """Makes an event loop skip its waits."""

    now = 0.0

    def select(self, timeout=None):
        self.now += timeout + 1e-6
        return super().select(0)


class Store:
    """The transport to a store that has one draft."""

    def __init__(self, **fields):
        self.pool = SimpleNamespace(network=Asyncio())
        self.fields = fields
        self.text = ""
        self.requests = 0
        self.stopped = False
        self.draft = AsyncDraft(self, "/draft", "k", 1, self.append)

    async def call(self, request, *_):
        if self.stopped:
            raise FastpacaError(410, "draft_ended", "stop")
        self.requests += 1
        self.text += json.loads(request.body).get("text", "")
        return {"offset": len(self.text), **self.fields}

    async def append(self, message, **_):
        assert self.text == message["content"], "the rest comes before the message"


def in_fake_time(work):
    clock = Clock()
    loop = asyncio.SelectorEventLoop(clock)
    loop.time = lambda: clock.now
    with mock.patch("fastpaca._draft.monotonic", loop.time):
        loop.run_until_complete(work)
    loop.close()


class Pace(unittest.TestCase):
    async def reply(self, store):
        for piece in ("", "A"):
            store.draft.write(piece)
            await asyncio.sleep(0.001)
        self.assertEqual(store.text, "A", "the first piece goes at once")
        for _ in range(500):
            await asyncio.sleep(0.02)
            store.draft.write(" word")
        await store.draft.end()

    def test_a_reply_of_ten_seconds(self):
        for store, want in (Store(followed=False), 23), (Store(followed=True), 203):
            with self.subTest(store.fields):
                in_fake_time(self.reply(store))
                self.assertAlmostEqual(store.requests, want, delta=1)

    def test_a_silent_writer_hears_of_a_stop(self):
        async def stop(store):
            store.draft.write("A")
            await asyncio.sleep(0.001)
            store.stopped = True
            await asyncio.sleep(0.9)
            self.assertTrue(store.draft.stopped)

        in_fake_time(stop(Store(followed=True)))
