"""A saver with an owner reaches no thread of another user."""

import asyncio

import test_for_owner
from langgraph.graph import START, MessagesState, StateGraph
from stage import URLS

from fastpaca import AsyncClient
from fastpaca.langgraph import FastpacaSaver


def thread_of(client, id, **options):
    builder = StateGraph(MessagesState).add_node("node", lambda _: {}).add_edge(START, "node")
    saver = FastpacaSaver(client, **options)
    return builder.compile(checkpointer=saver), {"configurable": {"thread_id": id}}


def ask(thread, text="New."):
    graph, config = thread
    return graph.invoke({"messages": [text]}, config)


def delete(thread):
    graph, config = thread
    graph.checkpointer.delete_thread(config["configurable"]["thread_id"])


CALLS = {
    "invoke": ask,
    "get_state": lambda thread: thread[0].get_state(thread[1]),
    "aget_state": lambda thread: asyncio.run(thread[0].aget_state(thread[1])),
    "get_state_history": lambda thread: list(thread[0].get_state_history(thread[1])),
    "delete_thread": delete,
}


class Saver(test_for_owner.Case):
    prefix = "langgraph:"

    def test_blocking_client(self):
        self.check(CALLS, lambda owner, id: thread_of(self.store.for_owner(owner), id), ask)

    def test_option(self):
        self.check(CALLS, lambda owner, id: thread_of(self.store, id, owner=owner), ask)

    def test_function(self):
        self.check(CALLS, lambda owner, id: thread_of(self.store, id, owner=lambda _: owner), ask)

    def test_asyncio_client(self):
        client = AsyncClient(URLS)
        calls = {name: CALLS[name] for name in ("get_state", "delete_thread")}
        self.check(calls, lambda owner, id: thread_of(client.for_owner(owner), id), ask)
