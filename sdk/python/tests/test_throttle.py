"""The queue of calls that an overload holds back."""

import asyncio
import math
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from fastpaca._asyncio import Asyncio
from fastpaca._blocking import Blocking
from fastpaca._network import run
from fastpaca._throttle import FAIR_WAIT, MIN_LIMIT, Throttle, Throttles


async def fill(throttle: Throttle) -> Throttle:
    throttle.note_overload()
    for _ in range(MIN_LIMIT):
        assert await throttle.enter(0)
    return throttle


async def hold(throttle: Throttle, count: int) -> list[asyncio.Task[bool]]:
    calls = [asyncio.create_task(throttle.enter(60)) for _ in range(count)]
    await asyncio.sleep(0)
    return calls


class HeldCalls(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        patch = mock.patch("fastpaca._throttle.monotonic", return_value=0)
        self.clock = patch.start()
        self.addCleanup(patch.stop)

    async def test_order(self) -> None:
        throttle = await fill(Throttle(Asyncio()))
        first, second, third = await hold(throttle, 3)
        for call in (first, third, second):
            self.assertFalse(call.done())
            throttle.leave()
            self.assertTrue(await call)
            self.clock.return_value = FAIR_WAIT + 1

    async def test_calls_that_give_up_keep_no_place(self) -> None:
        throttle = await fill(Throttle(Asyncio()))
        self.assertFalse(await throttle.enter(0))
        admitted, waiting, last = await hold(throttle, 3)
        waiting.cancel()
        throttle.leave()
        admitted.cancel()
        self.assertTrue(await last)
        self.assertFalse(await throttle.enter(0))

    async def test_full_queue(self) -> None:
        throttle = await fill(Throttle(Asyncio()))
        with mock.patch("fastpaca._throttle.MAX_HELD_CALLS", 2):
            calls = await hold(throttle, 3)
        self.assertEqual([call.done() for call in calls], [False, False, True])
        self.assertFalse(await calls[2])

    async def test_a_backlog_rejects_only_new_calls(self) -> None:
        throttle = await fill(Throttle(Asyncio()))
        with mock.patch("fastpaca._throttle.MAX_BACKLOG", 2):
            burst = await hold(throttle, 3)
            self.clock.return_value = FAIR_WAIT + 1
            retry = asyncio.create_task(throttle.enter(60, is_new=False))
            (new,) = await hold(throttle, 1)
        self.assertEqual([call for call in (*burst, retry, new) if call.done()], [new])
        self.assertFalse(await new)

    def test_threads(self) -> None:
        throttle = run(fill(Throttle(Blocking())))
        with ThreadPoolExecutor() as threads:
            call = threads.submit(run, throttle.enter(math.inf))
            while not throttle._held and not call.done():
                time.sleep(0.001)
            self.assertFalse(call.done())
            throttle.leave()
            self.assertTrue(call.result())

    def test_a_fork_starts_without_a_limit(self) -> None:
        throttles = Throttles(Blocking())
        run(fill(throttles.current()))
        self.assertFalse(run(throttles.current().enter(0)))
        with mock.patch.object(Blocking, "owner", return_value="child"):
            self.assertTrue(run(throttles.current().enter(0)))
