"""A thread that is deleted while a run holds its messages."""

import asyncio
import contextvars
import itertools
import json
import unittest
import uuid
from unittest import mock

from graphs import chat_graph, new_thread
from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from stage import URLS

from fastpaca import Client, FastpacaError
from fastpaca._transport import Transport
from fastpaca.langgraph import FastpacaSaver

ERASED = "deleted or has expired during this run"


def long_graph(saver, during, nested=False):
    """Calls `during` in the first of three steps. Each step writes all messages."""

    def first(state, config):
        saver.window(state["messages"], config)
        during()
        return {"messages": [*state["messages"], AIMessage("SECRET 1")]}

    def second(state):
        return {"messages": [*state["messages"], AIMessage("SECRET 2")]}

    def third(state, config):
        return {"messages": [*saver.window(state["messages"], config), AIMessage("SECRET 3")]}

    builder = (
        StateGraph(MessagesState).add_sequence([first, second, third]).add_edge(START, "first")
    )
    if nested:
        builder = (
            StateGraph(MessagesState).add_node("sub", builder.compile()).add_edge(START, "sub")
        )
    return builder.compile(checkpointer=saver)


def texts(state):
    return [one.content for one in state["messages"]]


class Erased(unittest.TestCase):
    def setUp(self):
        self.client = Client(URLS)
        self.addCleanup(self.client.close)
        self.saver, self.other = FastpacaSaver(self.client), FastpacaSaver(self.client)
        self.begin(new_thread())

    def begin(self, config):
        self.config, self.id = config, config["configurable"]["thread_id"]
        self.chat = self.client.context(self.saver.context_id(self.id))

    def ask(self, text, saver=None):
        return texts(chat_graph(saver or self.saver).invoke({"messages": [text]}, self.config))

    def fail_run(self, during, nested=False, durability="sync"):
        graph = long_graph(self.saver, during, nested)
        with self.assertRaisesRegex(FastpacaError, ERASED) as caught:
            graph.invoke({"messages": ["SECRET question"]}, self.config, durability=durability)
        self.assertEqual(caught.exception.code, "context_not_found")

    def assert_missing(self):
        self.assertRaisesRegex(FastpacaError, "context_not_found", self.chat.info)

    def test_it_stays_erased(self):
        for case in itertools.product((False, True), ("sync", "async", "exit"), (str, uuid.UUID)):
            with self.subTest(case=case):
                nested, durability, kind = case
                self.begin({"configurable": {"thread_id": kind(str(uuid.uuid4()))}})
                self.ask("SECRET")
                self.fail_run(self.chat.purge, nested, durability)
                self.assert_missing()
                self.assertEqual(self.ask("new"), ["new", "Yes."])
                self.assertEqual(self.config, {"configurable": {"thread_id": self.id}})

    def test_a_new_run_takes_the_id_meanwhile(self):
        savers = (self.saver, self.other)
        for case in itertools.product(
            savers, (False, True), ("sync", "async", "exit"), (str, uuid.UUID)
        ):
            with self.subTest(case=case):
                saver, nested, durability, kind = case

                def start_over(saver=saver):
                    saver.delete_thread(self.id)
                    contextvars.Context().run(self.ask, "new", saver)

                self.begin({"configurable": {"thread_id": kind(str(uuid.uuid4()))}})
                self.ask("SECRET")
                self.fail_run(start_over, nested, durability)
                self.assertNotIn("SECRET", json.dumps(list(self.chat.messages(live=False))))
                self.assertEqual(self.ask("next"), ["new", "Yes.", "next", "Yes."])

    def test_the_new_thread_has_the_version_that_the_run_expects(self):
        def start_over():
            version = self.chat.info()["version"]
            self.chat.purge()
            self.chat.create()
            while self.chat.info()["version"] < version:
                self.chat.append({"role": "user", "content": "Hello"})

        self.ask("SECRET")
        self.fail_run(start_over)
        self.assertEqual({one.get("content") for one in self.chat.messages(live=False)}, {"Hello"})

    def test_an_import_repeats_the_time_of_the_creation(self):
        def replace():
            created_at = self.chat.info()["created_at"]
            self.chat.purge()
            self.chat.put(created_at=created_at)

        self.ask("SECRET")
        self.fail_run(replace)
        self.assertEqual(self.ask("new"), ["new", "Yes."])

    def test_the_first_run_of_a_thread(self):
        self.fail_run(self.chat.purge)
        self.assert_missing()

    def test_reads_and_other_threads_do_not_make_the_saver_forget(self):
        def purge_and_read():
            self.chat.purge()
            self.assertIsNone(self.saver.get_tuple(self.config))
            self.saver.get_tuple(new_thread())

        self.ask("SECRET")
        self.fail_run(purge_and_read)
        self.assert_missing()

    def test_asyncio(self):
        self.ask("SECRET")
        run = long_graph(self.saver, self.chat.purge).ainvoke({"messages": ["Hi"]}, self.config)
        self.assertRaisesRegex(FastpacaError, ERASED, asyncio.run, run)
        self.assert_missing()

    def test_an_update_of_the_state(self):
        graph = chat_graph(self.saver)
        self.ask("SECRET")
        put = self.saver.put

        def put_late(*args):
            self.chat.purge()
            return put(*args)

        update = {"messages": ["Edit"]}
        with mock.patch.object(self.saver, "put", put_late):
            self.assertRaisesRegex(FastpacaError, ERASED, graph.update_state, self.config, update)
        self.assert_missing()

    def test_a_program_puts_its_last_state_into_a_thread_that_it_has_purged(self):
        graph = chat_graph(self.saver)
        self.ask("Hi")
        snapshot = graph.get_state(self.config)
        self.chat.purge()
        graph.update_state(snapshot.config, snapshot.values, "model")
        self.assertEqual(self.ask("next"), ["Hi", "Yes.", "next", "Yes."])

    def test_a_program_copies_checkpoints_into_a_deleted_thread(self):
        graph = chat_graph(self.saver)
        for order, deleter in itertools.product((list, reversed), (self.saver, self.other)):
            self.begin(new_thread())
            self.ask("Hi")
            graph.update_state(self.config, {"messages": ["Edit"]})
            saved = list(self.saver.list(self.config))
            graph.get_state(self.config)
            deleter.delete_thread(self.id)
            for one in order(saved):
                place = one.parent_config or {"configurable": {"thread_id": self.id}}
                self.saver.put(place, one.checkpoint, one.metadata, {})
                for task, channel, value in one.pending_writes:
                    self.saver.put_writes(one.config, [(channel, value)], task)
            self.assertEqual(self.ask("next"), ["Hi", "Yes.", "Edit", "next", "Yes."])

    def test_each_response_is_lost_once(self):
        call = Transport.call

        async def repeated(transport, request, *args):
            if request.method == "POST":
                await call(transport, request, *args)
            return await call(transport, request, *args)

        with mock.patch.object(Transport, "call", repeated):
            self.ask("Hi")
            self.assertEqual(self.ask("next"), ["Hi", "Yes.", "next", "Yes."])
