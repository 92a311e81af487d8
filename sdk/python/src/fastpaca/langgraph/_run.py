"""Tells the calls of one run of a graph from all others, and remembers which thread it has seen.

A run holds all messages of its thread, so its next write would undo a deletion. But a later run
may use the id, even before the first one ends, and a program may copy checkpoints to it.

LangGraph gives a saver no name for a run. It makes a config for each run, reads the thread with
that, and derives from it the configs of all writes, nodes and subgraphs. So the first read leaves a
`Run` in that config.
"""

from __future__ import annotations

import math
import uuid
import weakref

from langchain_core.runnables import RunnableConfig

from ..errors import FastpacaError
from ._keys import KeyMemo
from ._values import Keyed

#: Only the config of a run has this key. Any other config is the application's, and stays as it is.
_RUNTIME = "__pregel_runtime"
#: With this prefix, LangGraph keeps a key out of checkpoints and of the configs that it streams.
_KEY = "__pregel_fastpaca_run"

THREAD_ERASED = (
    "the thread was deleted or has expired during this run, which stores nothing more;"
    " a new run may use its id"
)

#: The runs that the `metadata` of a config names.
_named: weakref.WeakValueDictionary[str, Run] = weakref.WeakValueDictionary()


class ThreadErased(FastpacaError):
    """The thread that a run has seen no longer exists. Another attempt cannot succeed."""


class Run:
    """One run, on one thread."""

    def __init__(self, context_id: str) -> None:
        self.context_id = context_id
        #: The identity of the thread which it has read or written, if any.
        self.seen_thread: str | None = None
        #: The version at which it has first seen that thread.
        self.first_version: int | None = None
        #: By seq, the edits that other programs have made of its messages since then.
        self.edits: dict[int, Keyed | None] = {}
        #: The number of messages that the root graph had when the run began, if that is known.
        self.known_messages: float = math.inf
        #: That field of its newest record, whose step may not be stored yet.
        self.rungs: list[object] | None = None
        #: The highest id of a root checkpoint for which it has stored writes, or has tried to.
        self.newest_written = ""
        #: Its writes may wait for the next checkpoint, to share a request with that.
        self.writes_may_wait = True
        #: By namespace, the newest checkpoint whose successor it has stored, or has tried to.
        self.continued: dict[str, str] = {}
        self.memo = KeyMemo()
        #: Keeps the saver's state of the thread alive, however many other threads it serves
        #: meanwhile. Only that state can tell which of the run's messages were purged.
        self.thread: object = None

    def note_thread(self, identity: str | None, version: int | None) -> None:
        """Ties the run to the first thread that it sees."""
        self.seen_thread = self.seen_thread or identity
        if self.first_version is None:
            self.first_version = version

    def has_lost_thread(self, identity: str | None) -> bool:
        """`identity` is that of the thread which has the id now, or None."""
        return self.seen_thread not in (None, identity)


def run_of(config: RunnableConfig, context_id: str) -> Run | None:
    """Returns the run that a call belongs to, if any."""
    given = config.get("configurable", {})
    run: Run | None = given.get(_KEY)
    if run is None and given.get("checkpoint_ns"):  # a node or a subgraph
        run = _named.get((config.get("metadata") or {}).get(_KEY, ""))
    # A node may run a graph on another thread.
    return run if run and run.context_id == context_id else None


def memo_of(config: RunnableConfig, context_id: str) -> KeyMemo:
    """Returns the memo of a call's run, or a new one outside a run."""
    run = run_of(config, context_id)
    return run.memo if run else KeyMemo()


def begin_run(config: RunnableConfig, context_id: str) -> Run | None:
    """Marks the config of a read, if that is the first call of a run, and then returns the run."""
    given = config.get("configurable", {})
    if _RUNTIME not in given or run_of(config, context_id):
        return None
    run = given[_KEY] = Run(context_id)
    # For a thread id that is no string, and for a `checkpoint_map`, LangGraph reads and writes with
    # a copy of the config. Its nodes then share only the metadata, which traces show.
    metadata = config.get("metadata")
    if metadata is None:
        return run
    if metadata.get("thread_id") != given["thread_id"] or "checkpoint_map" in given:
        name = metadata[_KEY] = uuid.uuid4().hex
        _named[name] = run
    return run
