"""Writes the results of tasks, which share a request with each other or with the next checkpoint.

LangGraph saves the writes of a step's last task and then its checkpoint, in two background calls
that follow each other at once. So small writes wait briefly for a call that takes them along. Their
own call still returns only when they are stored.
"""

from __future__ import annotations

import threading
from collections.abc import Container, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import WRITES_IDX_MAP

from ._records import Batch
from ._run import Run
from ._values import Captured

#: Seconds that writes wait for another call. None comes while a parallel task is still running.
WAIT_MAX = 0.05
#: Writes with more characters do not wait. A request that is too large would fail for both calls.
SHARED_SIZE_MAX = 32_768
#: The channel for the result of a `@task`. Its entrypoint goes on without a checkpoint.
_TASK_RESULT = "__return__"


def allows_waiting(config: RunnableConfig) -> bool:
    """Reports whether the settings of a run let its writes wait."""
    # With "exit" no checkpoint follows a write. With "sync" LangGraph awaits only the checkpoint.
    durability = config.get("configurable", {}).get("__pregel_durability", "async")
    # With a limit, the call that writes would wait for may itself wait for their place.
    return durability != "exit" and not config.get("max_concurrency")


class Step(NamedTuple):
    """The tasks that a run has started from one checkpoint."""

    run: Run | None
    namespace: str
    checkpoint: str

    def is_over(self) -> bool:
        """Reports whether the call for the next checkpoint has looked for writes already."""
        return self.run is None or self.checkpoint <= self.run.continued.get(self.namespace, "")


@dataclass(eq=False)
class TaskWrites:
    """The writes of one task in serialized form."""

    step: Step
    task: str
    path: str
    values: list[tuple[str, Captured]]
    stored: threading.Event = field(default_factory=threading.Event)

    def may_wait(self, stored_keys: Container[bytes]) -> bool:
        """Reports whether these writes are small, and a checkpoint is likely to follow."""
        run = self.step.run
        if run is None or not run.writes_may_wait or not self.values:
            return False
        size = 0
        for channel, value in self.values:
            if channel in WRITES_IDX_MAP:  # such as an error or an interrupt, which end the run
                return False
            if channel == _TASK_RESULT:
                return False
            if any(key not in stored_keys for one in value.lists.values() for key, _ in one):
                return False  # new messages outside the value, which may have any size
            size += len(value.packed["data"])
        return size <= SHARED_SIZE_MAX


def add_writes(writes: Sequence[TaskWrites], batch: Batch) -> None:
    """Adds a record for each task to a batch."""
    for one in writes:
        run, namespace, checkpoint = one.step
        if run and not namespace:
            run.newest_written = max(run.newest_written, checkpoint)
        parts = [
            {**batch.value(value), "channel": channel, "index": WRITES_IDX_MAP.get(channel, at)}
            for at, (channel, value) in enumerate(one.values)
        ]
        batch.record(["writes", namespace, checkpoint], parts, task=one.task, path=one.path)


def _wait_until_stored(writes: TaskWrites, in_flight: threading.Lock | None) -> bool:
    """Reports whether another call has stored the writes in time."""
    if writes.stored.wait(WAIT_MAX):
        return True
    if in_flight is None:
        return False
    # LangGraph saves one checkpoint at a time, so the next one comes only after that request. A
    # slow store would otherwise get more requests than a fast one.
    with in_flight:
        pass
    return writes.stored.wait(WAIT_MAX)


class WaitingWrites:
    """The writes to one thread that wait for a request. Any number of threads may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._writes: list[TaskWrites] = []

    @contextmanager
    def offer(self, writes: TaskWrites, in_flight: threading.Lock | None) -> Iterator[None]:
        """Waits for another call to store the writes. That may also happen during the block.

        `in_flight` is the thread's lock, if the step's own checkpoint is not stored yet.
        """
        with self._lock:
            # Waiting calls occupy the pool that runs the tasks, so only one of a step waits.
            is_first = all(one.step != writes.step for one in self._writes)
            # The checkpoint's call is in another thread, and may have overtaken this one.
            waits = is_first and not writes.step.is_over()
            self._writes.append(writes)
        try:
            has_timed_out = waits and not _wait_until_stored(writes, in_flight)
            yield
            if has_timed_out and writes.step.run and not writes.step.is_over():
                # LangGraph may hold the checkpoint back until the writes are stored, as it does
                # for a delta channel. Then every step would be delayed.
                writes.step.run.writes_may_wait = False
        finally:
            with self._lock:
                self._writes.remove(writes)

    @contextmanager
    def take(self, step: Step, *, ends_step: bool) -> Iterator[Sequence[TaskWrites]]:
        """Yields the writes of a step for the block to store. Hold the thread's lock meanwhile.

        If the block fails, their own calls try again.
        """
        with self._lock:
            if ends_step and step.run and not step.is_over():
                step.run.continued[step.namespace] = step.checkpoint
            taken = [one for one in self._writes if one.step == step and not one.stored.is_set()]
        yield taken
        for one in taken:
            one.stored.set()
