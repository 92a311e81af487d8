"""The queue of calls that an overload holds back."""

import asyncio
import json
import math
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import httpx
from test_draft import in_fake_time

from fastpaca import Client, FastpacaError
from fastpaca._asyncio import Asyncio
from fastpaca._blocking import Blocking
from fastpaca._held import FAIR_WAIT, Attempts
from fastpaca._network import run
from fastpaca._request import request
from fastpaca._throttle import MIN_LIMIT, Throttle, Throttles
from fastpaca._transport import Transport, _Retryable
from fastpaca._turns import MAX_TURNS, OpenTurns
from fastpaca._work import Work, work_of

SHARED = Path(__file__).parent / "../../../client/testdata"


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
        self.clock = mock.Mock(return_value=0)
        for module in ("_throttle", "_held"):
            patch = mock.patch(f"fastpaca.{module}.monotonic", self.clock)
            patch.start()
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
        with mock.patch("fastpaca._held.MAX_HELD_CALLS", 2):
            calls = await hold(throttle, 3)
        self.assertEqual([call.done() for call in calls], [False, False, True])
        self.assertFalse(await calls[2])

    async def test_a_backlog_rejects_only_new_calls(self) -> None:
        throttle = await fill(Throttle(Asyncio()))
        with mock.patch("fastpaca._held.MAX_BACKLOG", 2):
            burst = await hold(throttle, 3)
            self.clock.return_value = FAIR_WAIT + 1
            retry = asyncio.create_task(throttle.enter(60, past=Attempts(sent=True)))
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


class SharedCases(unittest.TestCase):
    def test_work(self) -> None:
        for case in json.loads((SHARED / "work.json").read_text()):
            sent = request(case["method"], "/v1" + case["path"], body=case["body"])
            client = Client("http://store.invalid")
            with mock.patch("fastpaca._turns.monotonic", return_value=0) as clock:
                if "after" in case:
                    method, path = case["after"].split()
                    response = (None, httpx.Response(204), b"")
                    with mock.patch.object(Transport, "_attempt", return_value=response):
                        client.request(method, "/v1" + path)
                clock.return_value = case.get("waitMs", 0) / 1000
                work = work_of(sent, client._core._transport.turns)
            self.assertEqual(work, Work(**case["work"]), case)

    def test_open_turns_are_bounded(self) -> None:
        turns = OpenTurns()
        for n in range(2 * MAX_TURNS + 1):
            turns.begin(str(n))
        self.assertNotIn(str(MAX_TURNS - 1), turns)
        self.assertIn(str(MAX_TURNS), turns)

    def test_only_an_overloaded_store_sets_a_limit(self) -> None:
        shared = json.loads((SHARED / "overload.json").read_text())
        for case in shared["cases"]:
            error = FastpacaError(503, "overloaded", shared["messages"][case["message"]]["text"])
            client = Client("http://store.invalid")
            with mock.patch.object(Transport, "_attempt", side_effect=_Retryable(error, wait=60)):
                self.assertRaises(FastpacaError, client.request, "POST", "/v1" + case["path"])
            throttle = client._core._transport._throttles.current()
            self.assertEqual(throttle._until > 0, case["store"], case)

    def test_queue(self) -> None:
        def now() -> float:
            return asyncio.get_running_loop().time()

        shared = json.loads((SHARED / "queue.json").read_text())
        for name, steps in shared["cases"].items():
            with (
                self.subTest(name),
                mock.patch("fastpaca._throttle.monotonic", now),
                mock.patch("fastpaca._held.monotonic", now),
            ):
                in_fake_time(self.play(shared["kinds"], steps))

    async def play(self, kinds: dict, steps: list[dict]) -> None:
        throttle = await fill(Throttle(Asyncio()))
        admitted, calls = [], []

        async def call(name: str) -> None:
            kind_name, context = name.split(":")
            kind = kinds[kind_name]
            work = Work(kind["begun"], context, kind["plain"], kind.get("own", False))
            if await throttle.enter(60, lambda: work, Attempts(kind["rejected"], kind["rejected"])):
                admitted.append(name)

        for step in steps:
            times = step.get("times", 1)
            calls += [asyncio.create_task(call(name)) for name in step.get("hold", []) * times]
            await asyncio.sleep(step.get("waitMs", 0) / 1000)
            for name in step.get("next", []) * times:
                admitted.clear()
                throttle.leave()
                await asyncio.sleep(0)
                self.assertEqual(admitted, [name])
            past = Attempts(rejected=step.get("again", False), size=step.get("size", 0))
            for _ in range(times):
                for _ in range(step.get("succeed", 0)):
                    throttle.note_success()
                    throttle.leave()
                for _ in range(step.get("reject", 0)):
                    throttle.note_overload(past)
                    throttle.leave()
            if "inFlight" in step:
                self.assertEqual(throttle._in_flight, step["inFlight"])
        await asyncio.gather(*calls)
        self.assertFalse(throttle._held or throttle._held._appends)
