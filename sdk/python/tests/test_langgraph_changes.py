"""Each way to remove a message through the store's API, and each by which a graph could undo it."""

import base64
import functools
import itertools
import json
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


class Changes(unittest.TestCase):
    def setUp(self) -> None:
        self.client = Client(URLS)
        self.addCleanup(self.client.close)
        self.prompt: list[object] = []
        #: What another program does during a run.
        self.meanwhile: Callable[[], object] = object

    def graph_of(self, client: Client, state: Any) -> Any:
        saver = FastpacaSaver(client)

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
