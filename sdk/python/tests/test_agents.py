"""The OpenAI Agents SDK: our session beside its own, and its real Runner with a scripted model."""

import json
import unittest
import uuid
from unittest import mock

from agents import Agent, RunConfig, Runner, SessionSettings, SQLiteSession, function_tool
from agents.memory import Session
from agents.models.chatcmpl_converter import Converter
from begun import watch_begun
from budget import BUDGET, QUESTIONS, STEPS, check_prompts, shelf
from conversations import Scripted, stock
from formats import CHATS, FACTS, call, result
from openai.types.responses import ResponseFunctionToolCall
from stage import URLS

from fastpaca import AsyncClient, FastpacaError
from fastpaca._agents_calls import ITEM_STEPS
from fastpaca.agents import FastpacaSession

ITEMS = [
    {"role": "user", "content": "Is the A-19 in stock?"},
    {"role": "user", "content": [{"type": "input_image", "image_url": "https://x.invalid/y.png"}]},
    {"id": "rs_1", "type": "reasoning", "summary": [], "encrypted_content": None},
    {"type": "function_call", "call_id": "c1", "name": "f", "arguments": "{}", "status": None},
    {"type": "function_call_output", "call_id": "c1", "output": [{"type": "input_text"}]},
    {"id": "__fake_id__", "type": "message", "role": "assistant", "content": []},
    {"id": "__fake_id__", "type": "message", "role": "assistant", "content": [], "status": "x"},
    {"id": "ws_1", "type": "web_search_call", "action": {"type": "search", "query": "A-19"}},
    # Members that the server uses for something else
    {"role": "user", "content": "x", "metadata": {}, "seq": "a", "token_count": None},
    {"type": "something_new", "text": None},
]


NOTE = {"role": "assistant", "content": "Cut."}


class Note(unittest.TestCase):
    def test_has_a_type_and_converts_to_chat(self) -> None:
        note = ITEM_STEPS.reply_of("Cut.")
        self.assertEqual((note["type"], note.get("id")), ("message", None))
        self.assertEqual(Converter.items_to_messages([note]), [NOTE])

    def test_sdk_that_needs_a_string_without_an_id(self) -> None:
        def like_0_22(items: list[dict[str, object]]) -> list[dict[str, str]]:
            if "status" in items[0] or not isinstance(items[0]["content"], str):
                raise ValueError("unhandled item")
            return [NOTE]

        with mock.patch.object(Converter, "items_to_messages", like_0_22):
            self.assertEqual(ITEM_STEPS.reply_of("Cut."), {"type": "message", **NOTE})

    def test_sdk_without_the_converter(self) -> None:
        with mock.patch.dict("sys.modules", {Converter.__module__: None}):
            self.assertEqual(ITEM_STEPS.reply_of("Cut."), NOTE)


class BegunWork(unittest.IsolatedAsyncioTestCase):
    async def test_items_and_the_end_of_a_draft(self) -> None:
        async with AsyncClient(URLS) as client:
            session = FastpacaSession(str(uuid.uuid4()), client=client, owner={"user": "u7"})
            with watch_begun() as writes:
                await session.add_items(ITEMS)
                await session.context.draft().end({"role": "narrator", "content": "The end."})
            with watch_begun() as reads:
                await session.get_items()
        self.assertEqual((set(writes), set(reads)), ({True}, {False}))

    async def test_items_are_own_replies_only_after_a_read(self) -> None:
        async with AsyncClient(URLS) as client:
            session = FastpacaSession(f"chat:{uuid.uuid4()}", client=client)
            for expected in (False, True):
                with watch_begun("own") as own:
                    await session.add_items(ITEMS)
                self.assertEqual(set(own), {expected})
                await session.get_items()


class Looping(Scripted):
    """Calls a tool in its first replies, and records its inputs."""

    def __init__(self) -> None:
        self.inputs: list[list[dict]] = []

    async def get_response(self, system_instructions, input, *args, **kwargs):
        self.inputs.append(input)
        n = len(self.inputs)
        response = await super().get_response(None, [{}])
        if n <= STEPS:
            call = {"call_id": f"c{n}", "name": "shelf", "arguments": json.dumps({"n": n})}
            response.output = [ResponseFunctionToolCall(type="function_call", **call)]
        return response


def text_of(item: dict) -> str:
    text = item.get("output") or item.get("arguments") or item["content"]
    return text if isinstance(text, str) else text[0]["text"]


def facts_of(item: dict) -> list[str]:
    if item.get("type") == "function_call":
        return [call(item["name"], json.loads(item["arguments"]))]
    if item.get("type") == "function_call_output":
        return [result(item["output"])]
    content = item["content"]
    return [
        f"image: {part['image_url']}" if "image_url" in part else f"{item['role']}: {part['text']}"
        for part in ([{"text": content}] if isinstance(content, str) else content)
    ]


class Agents(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.client = AsyncClient(URLS)
        self.ours = FastpacaSession(str(uuid.uuid4()), self.client)

    async def asyncTearDown(self):
        await self.client.close()

    async def test_loads_a_chat_of_each_format(self):
        for name, messages in CHATS.items():
            for budget in (None, 100_000):
                with self.subTest(format=name, budget=budget):
                    session = FastpacaSession(str(uuid.uuid4()), self.client, budget_tokens=budget)
                    await session.context.append_all(messages, create=True)
                    items = await session.get_items()
                    self.assertEqual([fact for item in items for fact in facts_of(item)], FACTS)
                    self.assertEqual(facts_of(await session.pop_item()), FACTS[-1:])

    async def test_a_token_that_may_only_view_gets_the_text_of_each_format(self):
        thoughts = {
            "gemini": {"role": "model", "parts": [{"text": "Hm.", "thought": True}]},
            "ai-sdk": {"role": "assistant", "parts": [{"type": "reasoning", "text": "Hm."}]},
        }
        for name, messages in CHATS.items():
            if name == "responses":  # the SDK's own format needs no conversion
                continue
            with self.subTest(format=name):
                chat = self.client.context(uuid.uuid4())
                await chat.append_all(messages, create=True)
                if name in thoughts:
                    await chat.append(thoughts[name])
                token = await self.client.create_token([chat.id], scopes=["view"])
                async with AsyncClient(URLS, api_key=token["token"]) as viewer:
                    items = await FastpacaSession(chat.id, viewer).get_items(100)
                facts = [fact for item in items for fact in facts_of(item)]
                self.assertEqual(facts, [FACTS[0], FACTS[-1]])

    async def test_records_what_the_model_saw(self):
        session = FastpacaSession(str(uuid.uuid4()), self.client, budget_tokens=100_000)
        await session.context.append_all(CHATS["anthropic"], create=True)
        await Runner.run(
            Agent(name="clerk", model=Scripted(), tools=[stock]), "Hi", session=session
        )
        reply = (await session.context.tail(1))["messages"][0]
        record = reply["metadata"]["fastpaca_turn"]
        self.assertEqual((record["seq"], record["sent"]), (reply["seq"], [[1, reply["seq"] - 1]]))

    async def test_live_view_in_a_format(self):
        await self.ours.context.append_all(CHATS["anthropic"] * 2, create=True)
        pages = self.ours.context.messages(live=True, format="openai", backwards=True, page_size=1)
        roles = [message["role"] async for message in pages]
        self.assertEqual(roles, ["assistant", "tool", "assistant", "user"] * 2)

    async def test_behaves_as_the_own_session(self):
        theirs = SQLiteSession("a")
        self.assertIsInstance(self.ours, Session)
        steps = [
            lambda s: s.get_items(),
            lambda s: s.pop_item(),
            lambda s: s.clear_session(),
            lambda s: s.add_items([]),
            lambda s: s.get_items(),
            *(lambda s, item=item: s.add_items([item]) for item in ITEMS),
            lambda s: s.add_items(ITEMS * 120),  # more than a request takes
            *(lambda s, limit=limit: s.get_items(limit) for limit in (10_000, 0, 1, 3, 1500, -1)),
            *[lambda s: s.pop_item()] * 12,
            lambda s: s.get_items(5),
            lambda s: s.clear_session(),
            lambda s: s.get_items(),
            lambda s: s.pop_item(),
            lambda s: s.add_items(ITEMS[:2]),
            lambda s: s.get_items(),
        ]
        for number, step in enumerate(steps):
            self.assertEqual(await step(self.ours), await step(theirs), f"step {number}")
        limited = FastpacaSession(
            self.ours.session_id, self.client, session_settings=SessionSettings(limit=1)
        )
        self.assertEqual(await limited.get_items(), ITEMS[1:2])

    async def test_runner(self):
        agent = Agent(name="Clerk", model=Scripted(), tools=[stock])
        theirs = SQLiteSession("b")
        for question in ("Is the A-19 in stock?", "Really?"):
            answers = [
                (await Runner.run(agent, question, session=session)).final_output
                for session in (self.ours, theirs)
            ]
            self.assertEqual(answers[0], answers[1])
        items = await self.ours.get_items()
        self.assertEqual(items, await theirs.get_items())
        self.assertEqual(len(items), 8)

    async def test_budget(self):
        """The model gets what fits into the budget. The store keeps everything."""
        long = [{"role": "user", "content": f"Question {n} " * 50} for n in range(20)]
        await self.ours.add_items(long)
        self.ours.budget_tokens = 500
        pinned, *newest = await self.ours.get_items()
        self.assertEqual([pinned, *newest], [long[0], *long[-len(newest) :]])
        self.assertLess(len(newest), 5)
        self.assertEqual(await self.ours.get_items(100), long)
        agent = Agent(name="Clerk", model=Scripted(), tools=[stock])
        answer = await Runner.run(agent, "Is the A-19 in stock?", session=self.ours)
        self.assertLess(int(answer.final_output.split()[0]), 9)

    async def test_tool_loop_and_a_message_of_twice_the_budget(self):
        model = Looping()
        agent = Agent(name="Clerk", model=model, tools=[function_tool(shelf)])
        session = FastpacaSession(uuid.uuid4(), self.client, budget_tokens=BUDGET)
        config = RunConfig(call_model_input_filter=session.input_filter)
        for question in QUESTIONS:
            await Runner.run(agent, question, session=session, run_config=config, max_turns=99)
        check_prompts(self, [[text_of(item) for item in items] for items in model.inputs])
        for items in model.inputs:
            ids = [item["call_id"] for item in items if "call_id" in item]
            self.assertEqual(ids[::2], ids[1::2])
        self.assertEqual(len(await session.get_items(1000)), 2 * STEPS + 2 * len(QUESTIONS))

    async def test_filter_keeps_a_window_that_fits(self):
        session = FastpacaSession(uuid.uuid4(), self.client, budget_tokens=BUDGET)
        await session.add_items([{"role": "user", "content": "information " * 250}] * 10)
        model = Looping()
        model.inputs = [[]] * STEPS  # it replies at once
        config = RunConfig(call_model_input_filter=session.input_filter)
        await Runner.run(Agent(name="Clerk", model=model), "Hi", session=session, run_config=config)
        self.assertEqual(len(model.inputs[-1]), 11)

    async def test_a_run_does_not_store_a_purged_chat_again(self):
        question = {"role": "user", "content": "Q"}
        reply = {"role": "assistant", "content": "A"}
        call = {"type": "function_call", "call_id": "c", "name": "f", "arguments": "{}"}
        result = {"type": "function_call_output", "call_id": "c", "output": "secret"}
        for early, late in (([question], [call, result]), ([], [question, reply])):
            session = FastpacaSession(uuid.uuid4(), self.client)
            await session.add_items([question, reply])
            await session.get_items()
            await session.add_items(early)
            await session.context.purge()
            with self.assertRaisesRegex(FastpacaError, "context_purged"):
                await session.add_items(late)

            # The next run begins a new chat, and so does a greeting after another purge.
            self.assertEqual(await session.get_items(), [])
            await session.add_items([question, reply])
            await session.get_items()
            await session.context.purge()
            await session.add_items([reply])
            self.assertEqual(await session.get_items(), [reply])

    async def test_many_small_items(self):
        """600 items of 19,000 tokens fit a budget of 50,000, however the chat was created."""
        chat = [{"role": ("user", "assistant")[n % 2], "content": "word " * 30} for n in range(600)]
        for before in ("nothing", "metadata", "purge"):
            session = FastpacaSession(uuid.uuid4(), self.client, budget_tokens=50_000)
            if before == "metadata":
                await session.context.put(metadata={"title": "A-19"})
            if before == "purge":
                await session.add_items(chat[:2])
                await session.context.purge()
            await session.add_items(chat[:2])  # only a first exchange creates a purged id
            for at in range(2, len(chat), 100):
                await session.add_items(chat[at : at + 100])
            self.assertEqual(len(await session.get_items()), 600, before)
            kept = {"title": "A-19"} if before == "metadata" else {}
            self.assertEqual((await session.context.info())["metadata"], kept)

    async def test_settings(self):
        """`context` applies to a new conversation. Settings that the application chose stay."""
        settings = {"metadata": {"user": "u7"}, "policy": "manual"}
        first = FastpacaSession(uuid.uuid4(), self.client, budget_tokens=900, context=settings)
        await first.add_items(ITEMS[:1])
        second = FastpacaSession(first.session_id, self.client, budget_tokens=5000, context={})
        await second.add_items(ITEMS[:1])
        info = await second.context.info()
        self.assertEqual(
            (info["token_budget"], info["policy"]["strategy"], info["metadata"]),
            (900, "manual", {"user": "u7"}),
        )

    async def test_budget_counts_every_item(self):
        """Ten shell outputs of 1,000 tokens each do not pass a budget of 2,000."""
        for settings in (None, SessionSettings(limit=30)):
            session = FastpacaSession(
                uuid.uuid4(), self.client, budget_tokens=2000, session_settings=settings
            )
            for n in range(10):
                await session.add_items(shell_turn(n, "word " * 1000))
            items = await session.get_items(settings and settings.limit)
            self.assertEqual(items[-5:], shell_turn(9, "word " * 1000))
            self.assertLess(json.dumps(items).count("word"), 2000)

    async def test_reply_above_the_budget(self):
        """One large reply does not block the runs after it."""
        self.ours.budget_tokens = 100
        await self.ours.add_items([ITEMS[0], {"role": "assistant", "content": "word " * 500}])
        self.assertEqual(len(await self.ours.get_items()), 2)
        agent = Agent(name="Clerk", model=Scripted(), tools=[stock])
        await Runner.run(agent, "Really?", session=self.ours)
        self.assertNotIn("word", json.dumps(await self.ours.get_items()))

    async def test_items_above_one_request(self):
        photo = {"type": "input_image", "image_url": "data:image/png;base64," + "A" * 3_000_000}
        items = [{"role": "user", "content": [photo]}] * 3
        await self.ours.add_items(items)
        self.assertTrue(await self.ours.get_items() == items)


def shell_turn(n, output):
    return [
        {"role": "user", "content": f"Run step {n}."},
        {"type": "reasoning", "id": f"rs_{n}", "summary": []},
        {"type": "shell_call", "call_id": f"c{n}", "action": {"commands": ["ls"]}},
        {"type": "shell_call_output", "call_id": f"c{n}", "output": [{"stdout": output}]},
        {"role": "assistant", "content": "Done."},
    ]


if __name__ == "__main__":
    unittest.main()
