"""A fork has the messages of a thread, but none of its checkpoints."""

import asyncio
import unittest
import uuid

from graphs import chat_graph
from langchain_core.messages import AIMessage, RemoveMessage
from stage import URLS

from fastpaca import Client
from fastpaca.langgraph import FastpacaSaver


def new_config():
    return {"configurable": {"thread_id": str(uuid.uuid4())}}


class Fork(unittest.TestCase):
    def setUp(self):
        self.client = Client(URLS)
        self.addCleanup(self.client.close)
        self.source = new_config()
        self.copied = self.graph().invoke({"messages": ["a"]}, self.source)["messages"]

    def graph(self):
        """Returns a graph with a new saver. Its reply lists what the model has got."""
        saver = FastpacaSaver(self.client, prefix="")

        def reply(messages):
            questions = [one.text for one in saver.window(messages) if one.type == "human"]
            return AIMessage("saw " + "".join(questions))

        return chat_graph(saver, reply)

    def chat(self, config):
        return self.client.context(config["configurable"]["thread_id"])

    def fork_of(self, source):
        fork = new_config()
        self.chat(source).fork(self.chat(fork).id)
        return fork

    def shown(self, config):
        return ", ".join(one["content"] for one in self.chat(config).messages())

    def test_a_fork_continues_with_its_history(self):
        for durability in ("sync", "async", "exit"):
            with self.subTest(durability):
                fork, first = self.fork_of(self.source), self.graph()
                for graph, text in ((first, "b"), (first, "c"), (self.graph(), "d"), (first, "e")):
                    graph.invoke({"messages": [text]}, fork, durability=durability)
                expected = "a, saw a, b, saw ab, c, saw abc, d, saw abcd, e, saw abcde"
                self.assertEqual(self.shown(fork), expected)
                state = first.invoke({"messages": ["f"]}, self.fork_of(fork), durability=durability)
                self.assertEqual([one.text for one in state["messages"]], ["f", "saw abcdef"])

    def test_the_graph_removes_its_own_messages_and_no_copy(self):
        fork = self.fork_of(self.source)
        messages = self.graph().invoke({"messages": ["b"]}, fork)["messages"]
        self.graph().update_state(fork, {"messages": [RemoveMessage(one.id) for one in messages]})
        self.assertEqual(self.shown(fork), "a, saw a")

    def test_a_copy_in_the_state_is_shown_once_and_can_be_removed(self):
        fork = self.fork_of(self.source)
        self.graph().invoke({"messages": [*self.copied, "b"]}, fork)
        self.assertEqual(self.shown(fork), "a, saw a, b, saw ab")
        self.graph().update_state(fork, {"messages": [RemoveMessage(self.copied[1].id)]})
        self.assertEqual(self.shown(fork), "a, b, saw ab")

    def test_the_optional_methods_are_rejected(self):
        saver, id = self.graph().checkpointer, self.chat(self.source).id
        calls = {"copy_thread": (id, "copy"), "prune": ([id],), "delete_for_runs": (["run"],)}
        for name, args in calls.items():
            with self.assertRaises(NotImplementedError):
                getattr(saver, name)(*args)
            with self.assertRaises(NotImplementedError):
                asyncio.run(getattr(saver, "a" + name)(*args))
