"""A file of an earlier question never ends a thread of create_agent."""

import asyncio
import itertools
import json
import re
import unittest
import uuid
import warnings
from pathlib import Path
from unittest import mock

import httpx
from langchain.agents import create_agent
from langchain.agents.middleware import ModelRetryMiddleware, wrap_model_call
from langchain_core.messages import AIMessage, HumanMessage
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer
from stage import URLS

from fastpaca import AsyncClient, Client
from fastpaca.langgraph import FastpacaSaver, _old_files

ROOT = Path(__file__).parents[3]
CASES = json.loads((ROOT / "e2e/conformance/old-files.json").read_text())
GOOD, LINK = CASES["good"], CASES["files"]["link"]
NOTE = "[a file that is no longer available]"
USE_TOOL = "Use the tool."
#: Nothing connects to it: the provider is a mock transport.
HOST = "http://127.0.0.1:1"


def mark_of(file):
    return file.get("data") or file.get("path") or file["id"]


def block_of(file):
    if "id" in file:
        return {"type": "file", "file_id": file["id"]}
    kind = file["mediaType"].partition("/")[0]
    kind = kind if kind in ("image", "audio") else "file"
    if "path" in file:
        return {"type": kind, "url": HOST + file["path"]}
    return {"type": kind, "mime_type": file["mediaType"], "base64": file["data"], "filename": "a"}


def one_message(text, files):
    return [HumanMessage([{"type": "text", "text": text}, *map(block_of, files)])]


class OwnSerializer(JsonPlusSerializer):
    """The saver assumes that any class but the default encrypts."""


class Chat:
    """One thread, and its provider. Each turn has a new saver and agent, as in a server."""

    def __init__(self, store, options_of=FastpacaSaver.agent_options, input_of=one_message):
        self.store, self.options_of, self.input_of = store, options_of, input_of
        self.id, self.model = str(uuid.uuid4()), "gpt"
        self.bodies, self.rules = [], []
        self.faults = []  # the responses to the next requests
        self.result = None  # the file that the tool returns

    def reject(self, file, status=400, error=None):
        error = error or {"message": "Could not process the file."}
        self.rules.append((mark_of(file), status, error))

    def respond(self, request):
        body = request.content.decode()
        self.bodies.append(body)
        if self.faults:
            return self.faults.pop()
        for mark, status, error in self.rules:
            if mark in body:
                return httpx.Response(status, json={"error": error})
        message = {"role": "assistant", "content": "Fine."}
        if USE_TOOL in str(json.loads(body)["messages"][-1]):
            call = {"name": "stock", "arguments": "{}"}
            message["tool_calls"] = [{"id": "c1", "type": "function", "function": call}]
        return httpx.Response(200, json={"choices": [{"index": 0, "message": message}]})

    def chat_model(self, name):
        transport = httpx.MockTransport(self.respond)
        return ChatOpenAI(
            model=name,
            api_key="none",
            base_url=HOST,
            max_retries=0,
            http_client=httpx.Client(transport=transport),
            http_async_client=httpx.AsyncClient(transport=transport),
        )

    def ask(self, text, *files):
        """Returns the number of requests that the provider got."""

        def stock() -> list:
            """Counts."""
            return [block_of(self.result)]

        before = len(self.bodies)
        saver = FastpacaSaver(self.store.for_owner({"user": "ann"}), prefix="")
        agent = create_agent(self.chat_model(self.model), [stock], **self.options_of(saver))
        arguments = (
            {"messages": self.input_of(text, files)},
            {"configurable": {"thread_id": self.id}},
        )
        if isinstance(self.store, AsyncClient):
            asyncio.run(agent.ainvoke(*arguments))
        else:
            agent.invoke(*arguments)
        return len(self.bodies) - before

    def notes(self):
        return self.bodies[-1].count(NOTE)

    def has(self, file):
        return mark_of(file) in self.bodies[-1]


class OldFiles(unittest.TestCase):
    def setUp(self):
        self.client = Client(URLS)
        self.addCleanup(self.client.close)
        self.warnings = self.enterContext(warnings.catch_warnings(record=True))
        warnings.simplefilter("always")

    def live(self, chat):
        return list(self.client.context(chat.id).messages(live=True))

    def left_out(self, chat):
        return self.live(chat)[-1]["metadata"]["fastpaca_turn"].get("files_left_out")

    def with_expired_link(self, status=400, error=None, **options):
        chat = Chat(self.client, **options)
        chat.ask("Look.", GOOD, LINK)
        chat.reject(LINK, status, error)
        return chat

    def assert_fails(self, chat, text, *files, error="Error code"):
        with self.assertRaisesRegex(Exception, error):
            chat.ask(text, *files)

    def test_the_next_question_gets_a_reply(self):
        files = {**CASES["files"], "id": {"id": "file-17"}}
        places = ("a question that fails", "an earlier question", "a result")
        statuses = itertools.cycle(CASES["rejections"])
        stores = (self.client, AsyncClient(URLS))
        for store, kind, place in itertools.product(stores, files, places):
            if (kind, place) == ("recording", "a result"):
                continue  # LangGraph turns a tool's audio into text
            status, file = next(statuses), files[kind]
            with self.subTest(store=type(store), kind=kind, place=place, status=status):
                chat = Chat(store)
                chat.ask("I am allergic to peanuts.")
                chat.result = file
                if place == "a question that fails":
                    chat.reject(file, status)
                    self.assert_fails(chat, "Read this.", file)
                elif place == "an earlier question":
                    chat.ask("Read this.", file)
                else:
                    chat.ask(USE_TOOL)
                chat.reject(file, status)
                self.assertEqual(chat.ask("What is for lunch?"), 3)
                self.assertIn("peanuts", chat.bodies[-1])
                self.assertEqual((chat.notes(), self.left_out(chat)), (1, 1))
                self.assertEqual(chat.ask("And for dinner?"), 1, "the rejection is remembered")
                self.assertEqual(self.left_out(chat), 1)
                stored = json.dumps(self.live(chat))
                self.assertIn(mark_of(file) + '"', stored)
                self.assertNotIn(NOTE, stored)
        self.assertIn("files of earlier questions", str([one.message for one in self.warnings]))

    def test_a_file_that_langchain_cannot_convert(self):
        chat = Chat(self.client)
        linked = {"mediaType": "application/pdf", "path": "/terms.pdf"}
        self.assert_fails(chat, "Read this.", linked, error="does not support file URLs")
        self.assertEqual((chat.ask("Never mind."), chat.notes()), (1, 1))

    def test_which_errors_cost_which_files(self):
        url = HOST + LINK["path"]
        for case in CASES["errors"]:
            with self.subTest(case["name"]):
                message = case["error"]["message"].replace("$URL", url)
                message = message.replace("$PATH", url.partition("?")[0])
                chat = self.with_expired_link(case["status"], {**case["error"], "message": message})
                if "leftOut" in case:
                    self.assertEqual(chat.ask("Well?"), case["calls"])
                    self.assertEqual(self.left_out(chat), case["leftOut"])
                    self.assertEqual(chat.has(GOOD), case["leftOut"] == 1)
                    self.assertEqual(chat.ask("And now?"), 1)
                    continue
                self.assert_fails(chat, "Well?")
                self.assertEqual(len(chat.bodies), 1 + case["calls"])
                chat.rules.clear()
                chat.ask("And now?")
                self.assertEqual((chat.notes(), self.left_out(chat)), (0, None))

    def test_the_newest_question_keeps_its_file_and_gets_its_error(self):
        chat, added = self.with_expired_link(), {**LINK, "path": "/new.jpg"}
        chat.reject(added, 400, {"message": "The new one is corrupt."})
        self.assert_fails(chat, "And this?", added, error="new one is corrupt")
        chat.rules.clear()
        chat.ask("Well?")
        self.assertEqual(chat.notes(), 0, "a repeat that has failed is not remembered")

    def test_an_error_that_names_the_newest_file_costs_no_older_one(self):
        chat = Chat(self.client)
        chat.ask("Look.", GOOD)
        chat.reject({"id": "file-17"}, 404, {"message": "No such File object: file-17"})
        self.assert_fails(chat, "And this?", {"id": "file-17"})
        self.assertEqual(len(chat.bodies), 4)
        chat.ask("Never mind.")
        self.assertEqual((chat.has(GOOD), chat.notes()), (True, 1))

    def test_an_error_that_passes_by_itself_costs_no_file(self):
        chat = Chat(self.client)
        chat.ask("Look.", LINK)
        chat.faults = [httpx.Response(400, json={"error": {"message": "Bad file."}})]
        self.assertEqual((chat.ask("Well?"), chat.notes()), (2, 0))
        self.assertEqual((chat.ask("And now?"), chat.notes()), (1, 0))

    def test_a_good_image_stays_beside_a_rejected_one_that_is_there_twice(self):
        chat = Chat(self.client)
        chat.ask("Look.", LINK)
        chat.ask("Look again.", LINK)
        chat.reject(LINK)
        self.assertEqual((chat.ask("And this?", GOOD), chat.ask("Describe it.")), (3, 1))
        self.assertEqual((chat.has(GOOD), chat.notes()), (True, 2))

    def test_a_result_of_the_running_turn_stays(self):
        chat = Chat(self.client)
        chat.ask("Look.", GOOD)
        chat.result = LINK
        chat.reject(LINK)
        self.assert_fails(chat, USE_TOOL)
        self.assertTrue(chat.has(LINK))

    def test_a_file_that_is_attached_again_is_sent_again(self):
        chat = self.with_expired_link()
        chat.ask("Well?")
        self.assert_fails(chat, "Try again.", LINK)
        chat.ask("Then this one.", GOOD)
        chat.ask("Describe it.")
        self.assertEqual((chat.has(GOOD), chat.has(LINK)), (True, False))

    def test_a_later_message_does_not_make_the_questions_file_old(self):
        @wrap_model_call
        def remind(request, handler):
            return handler(request.override(messages=[*request.messages, HumanMessage("Briefly.")]))

        for options in (
            {"options_of": lambda saver: saver.agent_options(remind)},
            {"input_of": lambda text, files: [*one_message("See:", files), HumanMessage(text)]},
        ):
            chat = Chat(self.client, **options)
            chat.reject(LINK)
            for turn in "12":
                self.assert_fails(chat, "Read this.", {**LINK, "path": LINK["path"] + turn})
                chat.ask("Never mind.")

    def test_other_middleware(self):
        for options_of in (
            lambda saver: {"checkpointer": saver, "middleware": [saver.middleware()]},
            lambda saver: saver.agent_options(ModelRetryMiddleware(max_retries=0)),
        ):
            chat = self.with_expired_link(options_of=options_of)
            self.assertEqual((chat.ask("Well?"), self.left_out(chat)), (3, 2))

    def test_a_note_removes_the_thinking_after_it(self):
        def thought(signature):
            blocks = [{"type": "thinking", "thinking": "Hm.", "signature": signature}, "Yes."]
            return AIMessage(blocks, response_metadata={"model_name": "claude-opus-5-6"})

        chat = Chat(self.client)
        history = [HumanMessage("Hi."), thought("s1"), *one_message("Look.", [LINK]), thought("s2")]
        chat.input_of = lambda text, _: [*history, HumanMessage(text)]
        chat.reject(LINK)
        with mock.patch.object(
            ChatOpenAI, "_generate", autospec=True, side_effect=ChatOpenAI._generate
        ) as generate:
            chat.ask("Well?")
        sent = str([message.content for message in generate.call_args.args[1]])
        self.assertEqual(("'s1'" in sent, "'s2'" in sent), (True, False))

    def test_a_rejection_holds_for_one_model_also_in_another_process(self):
        chat = self.with_expired_link()
        self.assertEqual([chat.ask("One."), chat.ask("Two.")], [3, 1])
        chat.model = "another"
        self.assertEqual([chat.ask("Three."), chat.ask("Four.")], [3, 1])
        chat.model, chat.store = "gpt", self.enterContext(Client(URLS))
        self.assertEqual(chat.ask("Five."), 1)

    def test_the_recipe_for_own_calls(self):
        recipe = {}
        page = (ROOT / "docs/langgraph-reference.md").read_text()
        exec(re.search(r"(?s)```python\n(.*?)```", page)[1], recipe)
        chat = Chat(self.client)
        chat.reject(LINK, 404)
        window = [*one_message("Look.", [LINK]), AIMessage("Yes."), *one_message("And?", [GOOD])]
        self.assertEqual(recipe["call_model"](chat.chat_model("gpt"), window).text, "Fine.")
        self.assertEqual((chat.notes(), chat.has(GOOD)), (1, True))

    def test_a_thread_that_the_server_cannot_read_reports_no_text(self):
        def options_of(_):
            return FastpacaSaver(self.client, prefix="", serde=OwnSerializer()).agent_options()

        error = {"message": f"Cannot fetch {HOST}{LINK['path']}"}
        chat = self.with_expired_link(404, error, options_of=options_of)
        with mock.patch.object(_old_files, "request", wraps=_old_files.request) as request:
            self.assertEqual((chat.ask("Well?"), chat.notes()), (3, 2))
        self.assertEqual(request.call_count, 2)
        self.assertNotIn("menu.jpg", str(request.call_args_list))
