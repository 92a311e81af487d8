"""Each way to remove a message through the store's API, and each by which a graph could undo it."""

import base64
import functools
import itertools
import json
import operator
import re
import unittest
import uuid
from collections.abc import Callable, Iterable
from typing import Annotated, Any, TypedDict

from graphs import new_thread
from langchain_core.messages import AIMessage, HumanMessage
from langchain_core.runnables import RunnableConfig
from langgraph.channels.delta import DeltaChannel
from langgraph.graph import START, MessagesState, StateGraph, add_messages
from stage import URLS

from fastpaca import Client
from fastpaca.langgraph import FastpacaSaver

SECRET = "My password is hunter2."
REDACTED = {"id": "m1", "role": "user", "content": "redacted"}


def delta_state(every: int) -> Any:
    def reduce(old: Any, writes: Any) -> Any:
        return functools.reduce(add_messages, writes, old)

    channel = DeltaChannel(reduce, snapshot_frequency=every)
    return TypedDict("State", {"messages": Annotated[list, channel]})


class AppendingState(TypedDict):
    messages: Annotated[list, operator.add]


STATES = {"plain": MessagesState, "delta": delta_state(50), "snapshots": delta_state(3)}
REMOVALS: dict[str, tuple[Callable[[Any], object], list[str]]] = {
    "delete": (lambda chat: chat.remove("m1"), []),
    "edit": (lambda chat: chat.put_message(REDACTED), ["redacted"]),
    "purge": (lambda chat: chat.purge_message("m1"), []),
}


def questions(texts: Iterable[object]) -> list[object]:
    return [text for text in texts if text != "Yes."]


def decoded(log: object) -> str:
    text = json.dumps(log)
    packed = re.findall(r'"data": "([A-Za-z0-9+/=]+)"', text)
    return text + "".join(str(base64.b64decode(one)) for one in packed)


class SaverWithoutInputIds(FastpacaSaver):
    """Stores a run's input as under LangGraph 1.2, which gives it no ids."""

    def put(self, config: Any, checkpoint: Any, *rest: Any) -> Any:
        values = dict(checkpoint["channel_values"])
        if START in values:
            given = values[START]["messages"]
            values[START] = {"messages": [HumanMessage(one.content, id=None) for one in given]}
        return super().put(config, {**checkpoint, "channel_values": values}, *rest)


class Changes(unittest.TestCase):
    def setUp(self) -> None:
        self.client = Client(URLS)
        self.addCleanup(self.client.close)
        self.prompt: list[object] = []
        #: What another program does during a run.
        self.meanwhile: Callable[[], object] = object

    def graph_of(self, client: Client, state: Any, saver_class: Any = FastpacaSaver) -> Any:
        saver = saver_class(client)

        def reply(now: Any, config: RunnableConfig) -> dict[str, Any]:
            self.meanwhile()
            self.prompt = [one.content for one in saver.window(now["messages"], config)]
            return {"messages": [AIMessage("Yes.", id=str(uuid.uuid4()))]}

        builder = StateGraph(state).add_node(reply).add_edge(START, "reply")
        return builder.compile(checkpointer=saver)

    def test_no_run_undoes_them(self) -> None:
        cases = itertools.product(STATES, REMOVALS)
        for n, (kind, way) in enumerate(cases):
            with self.subTest(kind=kind, way=way), Client(URLS) as other:
                self.check(STATES[kind], way, other if n % 2 else None)

    def check(self, state: Any, way: str, other: Client | None) -> None:
        config, graph = new_thread(), self.graph_of(self.client, state)
        chat = self.client.context(graph.checkpointer.context_id(*config["configurable"].values()))
        remove, remains = REMOVALS[way]

        def ask(id: str, text: str = "", at: Any = config) -> Any:
            return graph.invoke({"messages": [HumanMessage(text or id, id=id)]}, at)["messages"]

        ask("q0")
        ask("m1", SECRET)
        earlier = graph.get_state(config).config
        remove(chat)

        graph = self.graph_of(other, state) if other else graph
        ask("q2")
        messages = ask("q3")
        want = ["q0", *remains, "q2", "q3"]
        self.assertEqual(questions(self.prompt), want)
        self.assertEqual(questions(one.content for one in messages), want)
        self.assertEqual(questions(one["content"] for one in chat.messages()), want)
        ask("q4", at=earlier)
        self.assertEqual(questions(self.prompt), ["q0", *remains, "q4"], "time travel")
        self.assertEqual("hunter2" in decoded(list(chat.messages(live=False))), way != "purge")

    def test_no_replay_of_an_input_undoes_them(self) -> None:
        states = {"plain": MessagesState, "delta": STATES["delta"], "appending": AppendingState}
        savers = (FastpacaSaver, SaverWithoutInputIds)
        for kind, way, saver in itertools.product(states, ("delete", "edit"), savers):
            with self.subTest(kind=kind, way=way, saver=saver.__name__):
                self.check_replay(self.graph_of(self.client, states[kind], saver), way)

    def check_replay(self, graph: Any, way: str) -> None:
        config = new_thread()
        chat = self.client.context(graph.checkpointer.context_id(*config["configurable"].values()))
        for texts in (["q0"], [SECRET, "q1"], [SECRET]):
            graph.invoke({"messages": [HumanMessage(text) for text in texts]}, config)
        history = graph.get_state_history(config)
        last, middle, _ = (one.config for one in history if one.next == (START,))

        def replay(at: RunnableConfig) -> list[object]:
            graph.invoke(None, at)
            shown = questions(one["content"] for one in chat.messages())
            self.assertEqual(questions(self.prompt), shown)
            return shown

        def remove_first_copy() -> list[str]:
            stored = next(one for one in chat.messages() if one["content"] == SECRET)
            if way == "delete":
                chat.remove(stored["seq"])
                return []
            chat.put_message({**REDACTED, "id": stored.get("id") or f"msg_{stored['seq']}"})
            return ["redacted"]

        remains = remove_first_copy()
        self.assertEqual(replay(last), ["q0", *remains, "q1", SECRET], "the user's same words")
        # That replay has stored the question again.
        want = ["q0", *remains, "q1", *remove_first_copy()]
        self.assertEqual(replay(last), want)
        self.assertEqual(replay(last), want, "a second time")
        self.assertEqual(replay(middle), ["q0", *remains, "q1"])
        self.assertNotIn("hunter2", str(graph.get_state(middle)))

    def test_no_return_to_a_branch_undoes_them(self) -> None:
        cases = itertools.product(("plain", "delta"), ("delete", "edit"), (False, True))
        for kind, way, replays_first in cases:
            with self.subTest(kind=kind, way=way, replays_first=replays_first):
                self.check_branch(self.graph_of(self.client, STATES[kind]), way, replays_first)

    def check_branch(self, graph: Any, way: str, replays_first: bool) -> None:
        config = new_thread()
        chat = self.client.context(graph.checkpointer.context_id(*config["configurable"].values()))
        remove, remains = REMOVALS[way]

        def ask(id: str, text: str = "", at: Any = config) -> RunnableConfig:
            graph.invoke({"messages": [HumanMessage(text or id, id=id)]}, at)
            return graph.get_state(config).config

        fork = ask("q0")
        branch = ask("m1", SECRET)
        if replays_first:  # which stores the message again
            history = graph.get_state_history(config)
            graph.invoke(None, next(one.config for one in history if one.next == (START,)))
        remove(chat)
        ask("q2", at=fork)
        ask("q3", at=branch)
        self.assertEqual(questions(self.prompt), ["q0", *remains, "q3"])

    def test_no_run_in_flight_undoes_them(self) -> None:
        for kind, way in itertools.product(STATES, REMOVALS):
            with self.subTest(kind=kind, way=way):
                self.check_in_flight(STATES[kind], way)

    def check_in_flight(self, state: Any, way: str) -> None:
        config, graph = new_thread(), self.graph_of(self.client, state)
        chat = self.client.context(graph.checkpointer.context_id(*config["configurable"].values()))
        remove, remains = REMOVALS[way]

        def ask(id: str, text: str = "", meanwhile: Callable[[], object] = object) -> list[object]:
            self.meanwhile = meanwhile
            given = {"messages": [HumanMessage(text or id, id=id)]}
            graph.invoke(given, config, durability="sync")
            return questions(self.prompt)

        ask("q0")
        ask("m1", SECRET)
        self.assertEqual(ask("q2", meanwhile=lambda: remove(chat)), ["q0", *remains, "q2"])
        # Any write of another program makes the run read the live view again.
        noted = ask("q3", meanwhile=lambda: chat.append({"role": "user", "content": "note"}))
        self.assertEqual(noted, ["q0", *remains, "q2", "q3", "note"])
        again = "m2" if way == "purge" else "m1"
        self.assertIn(SECRET, ask(again, SECRET), "a later run may say it again")

    def test_a_purge_erases_an_input_without_an_id(self) -> None:
        config, graph = new_thread(), self.graph_of(self.client, MessagesState)
        chat = self.client.context(graph.checkpointer.context_id(*config["configurable"].values()))
        for text in ("hunter2", "Thanks."):
            graph.invoke({"messages": [text]}, config)
        before = [one.config for one in graph.get_state_history(config)]
        chat.purge_message(next(iter(chat.messages()))["seq"])
        self.assertNotIn("hunter2", decoded(list(chat.messages(live=False))))
        self.assertEqual([one.config for one in graph.get_state_history(config)], before)
