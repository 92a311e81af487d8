"""The saver checks an owner in the settings of its threads."""

import unittest
import uuid
from collections.abc import Callable
from typing import Any
from unittest import mock

from graphs import chat_graph
from langchain_core.messages import HumanMessage
from langgraph.checkpoint.base import empty_checkpoint
from stage import URLS

from fastpaca import Client, FastpacaError, FastpacaWarning
from fastpaca.langgraph import FastpacaSaver


def calls_of(saver: FastpacaSaver, id: str, user: str) -> list[Callable[[], object]]:
    """Returns the calls for a thread. The first one creates it."""
    config: Any = {"configurable": {"thread_id": id, "checkpoint_ns": "", "user": user}}
    at_checkpoint: Any = {"configurable": {**config["configurable"], "checkpoint_id": "c"}}
    return [
        lambda: saver.put(config, empty_checkpoint(), {}, {}),
        lambda: saver.get_tuple(config),
        lambda: list(saver.list(config)),
        lambda: saver.window([HumanMessage("Hi", id="q")], config),
        lambda: saver.put_writes(at_checkpoint, [("a", 1)], "task"),
        lambda: saver.delete_thread(id, config),
    ]


def settings_of(_: str, config: Any) -> Any:
    return {"owner": {"user": config["configurable"]["user"]}, "merge_metadata": {"user": "other"}}


class Owners(unittest.TestCase):
    def saver(self, context: Any = None, prefix: str = "") -> FastpacaSaver:
        client = Client(URLS)
        self.addCleanup(client.close)
        return FastpacaSaver(client, prefix=prefix, context=context)

    def test_another_user(self) -> None:
        shared = self.saver(settings_of)
        for saver_of in (lambda user: self.saver({"owner": {"user": user}}), lambda _: shared):
            id = str(uuid.uuid4())
            own = calls_of(saver_of("u7"), id, "u7")
            own[0]()
            for call in calls_of(saver_of("u8"), id, "u8"):
                self.assertRaisesRegex(FastpacaError, "no chat of this user", call)
            for call in own:
                call()

    def test_another_user_gets_the_id_during_a_run(self) -> None:
        saver, id = self.saver(settings_of), str(uuid.uuid4())
        put, *_, put_writes, _ = calls_of(saver, id, "u7")
        put()
        with Client(URLS) as client:
            chat = client.context(id)
            version = chat.info()["version"]
            chat.purge()
            chat.create(owner={"user": "u8"})
            while chat.info()["version"] < version:  # so that if_version holds
                chat.append({"role": "user", "content": "Hello"})
            self.assertRaisesRegex(FastpacaError, "no chat of this user", put_writes)
            self.assertEqual(chat.info()["version"], version)

    def test_list(self) -> None:
        saver = self.saver(settings_of, prefix=str(uuid.uuid4()))
        calls_of(saver, "1", "u7")[0]()
        for user, count in (("u7", 1), ("u8", 0)):
            self.assertEqual(len(list(saver.list({"configurable": {"user": user}}))), count)

    def test_a_thread_without_an_owner(self) -> None:
        id = str(uuid.uuid4())
        calls_of(self.saver(), id, "u7")[0]()
        saver = self.saver(settings_of)
        with self.assertWarnsRegex(FastpacaWarning, 'lacks "user"'):
            for call in calls_of(saver, id, "u7"):
                call()

    def test_free_text_requests_no_preview(self) -> None:
        saver, id = self.saver(), str(uuid.uuid4())
        calls_of(saver, id, "u7")[0]()
        saver.delete_thread(id, {"preview": "Hi, is the A-19 in stock?"})
        self.assertIsNone(saver.get_tuple({"configurable": {"thread_id": id}}))

    def test_a_function_may_expect_the_config_of_a_run(self) -> None:
        saver, id = self.saver(settings_of), str(uuid.uuid4())
        calls_of(saver, id, "u7")[0]()
        for preview in (True, {"dry_run": True}, {"preview": True}, {"preview": "true"}):
            self.assertRaisesRegex(TypeError, "has sent nothing", saver.delete_thread, id, preview)
        self.assertRaises(FastpacaError, saver.delete_thread, id, {"owner": {"user": "u8"}})
        self.assertIsNotNone(saver.get_tuple({"configurable": {"thread_id": id}}))
        saver.delete_thread(id)
        self.assertIsNone(saver.get_tuple({"configurable": {"thread_id": id}}))

    def test_a_function_without_an_owner_runs_once_in_each_saver(self) -> None:
        id = str(uuid.uuid4())
        context = mock.Mock(return_value={"metadata": {"title": "Stock"}})
        first, restarted = self.saver(context), self.saver(context)
        for saver in (first, first, restarted):
            for call in calls_of(saver, id, "u7")[:-1]:
                call()
        self.assertEqual(context.call_count, 2)

    def test_a_function_that_fails_for_an_existing_thread_runs_once_in_each_run(self) -> None:
        config: Any = {"configurable": {"thread_id": str(uuid.uuid4())}}
        chat_graph(self.saver()).invoke({"messages": ["Hi"]}, config)
        context = mock.Mock(side_effect=KeyError)
        chat_graph(self.saver(context)).invoke({"messages": ["Hi"]}, config)
        self.assertEqual(context.call_count, 1)

    def test_a_config_may_have_a_value_that_is_neither_true_nor_false(self) -> None:
        table = mock.MagicMock()
        table.__bool__.side_effect = ValueError  # as a DataFrame does
        config: Any = {"configurable": {"thread_id": str(uuid.uuid4()), "table": table}}
        graph = chat_graph(self.saver(lambda *_: {"ttl_seconds": 3600}))
        self.assertEqual(len(graph.invoke({"messages": ["Hi"]}, config)["messages"]), 2)

    def test_a_function_may_hand_the_settings_of_each_thread_over_once(self) -> None:
        pending: dict[str, Any] = {}
        for place in ("metadata", "owner"):
            saver = self.saver(lambda id, _: pending.pop(id))
            for id in (str(uuid.uuid4()), str(uuid.uuid4())):
                pending[id] = {place: {"user": "u7"}, "ttl_seconds": 3600}
                put, get_tuple, *_ = calls_of(saver, id, "u7")
                for call in (get_tuple, put, get_tuple, put):
                    call()
                with Client(URLS) as client:
                    info = client.context(id).info()
                self.assertEqual((info["metadata"], info["ttl_seconds"]), ({"user": "u7"}, 3600))

    def test_a_new_saver_checks_its_first_call(self) -> None:
        id = str(uuid.uuid4())
        calls_of(self.saver(settings_of), id, "u7")[0]()
        for n in range(6):
            call = calls_of(self.saver(settings_of), id, "u8")[n]
            self.assertRaisesRegex(FastpacaError, "no chat of this user", call)

    def test_a_call_without_a_user_does_not_end_the_checks(self) -> None:
        def lenient(id: str, config: Any) -> Any:
            return settings_of(id, config) if config["configurable"].get("user") else {}

        id = str(uuid.uuid4())
        calls_of(self.saver(settings_of), id, "u7")[0]()
        for context in (settings_of, lenient):
            saver = self.saver(context)
            saver.get_tuple({"configurable": {"thread_id": id}})
            nobody = {"configurable": {"thread_id": id, "user": None}}
            if context is lenient:
                saver.get_tuple(nobody)
            else:
                self.assertRaisesRegex(ValueError, "owner needs a value", saver.get_tuple, nobody)
            for call in calls_of(saver, id, "u8"):
                self.assertRaisesRegex(FastpacaError, "no chat of this user", call)
