"""Claude's signed thinking, and a deletion during a run, in a session of the Agents SDK."""

import json
import random
import unittest
import uuid
from contextlib import suppress
from unittest import mock

from agents import Agent, RunConfig, Runner, function_tool
from agents.models.chatcmpl_converter import Converter
from agents.run import ModelInputData
from claude import Signatures
from conversations import Scripted
from openai.types.chat import ChatCompletionMessage
from stage import URLS

from fastpaca import AsyncClient, FastpacaError
from fastpaca.agents import FastpacaSession

CLAUDE = "anthropic/claude-opus-5-6"
TURNS = 20


def blocks_of(message):
    content = message.get("content") or ""
    blocks = [{"text": content}] if isinstance(content, str) else content
    return [*message.get("thinking_blocks", ()), *blocks]


def request_of(messages):
    request = []
    for message in messages:
        blocks = blocks_of(message)
        said = message["role"] + "".join(block.get("text", "") for block in blocks)
        request.append((said, [block["signature"] for block in blocks if "signature" in block]))
    return request


class Thinker(Scripted):
    """Converts items as the SDK's LitellmModel does, and calls a tool in some replies."""

    def __init__(self, seed, name=CLAUDE):
        self.name, self.random = name, random.Random(seed)
        self.judge, self.inputs = Signatures(), []

    async def get_response(self, system_instructions, input, *args, **kwargs):
        self.inputs.append(input)
        n = len(self.inputs)
        messages = Converter.items_to_messages(
            input, model=self.name, preserve_thinking_blocks=True
        )
        signature = self.judge.sign(request_of(messages))
        call = {
            "id": uuid.uuid4().hex,
            "type": "function",
            "function": {"name": "read", "arguments": "{}"},
        }
        reply = ChatCompletionMessage(
            role="assistant",
            content=f"R{n}" + " word" * self.random.randrange(60),
            tool_calls=[call] if self.random.random() < 0.4 else None,
            reasoning_content="Hm.",
            thinking_blocks=[{"type": "thinking", "thinking": "Hm.", "signature": signature}],
        )
        response = await super().get_response(None, [{}])
        response.output = Converter.message_to_output_items(reply, {"model": self.name})
        return response


def lower_questions(call):
    for item in call.model_data.input:
        if item.get("role") == "user":
            item["content"] = item["content"].lower()
    return call.model_data


WAYS = {
    "only the session": lambda session: {"session": session},
    "run_options": lambda session: session.run_options(),
    "a filter": lambda session: session.run_options(
        RunConfig(call_model_input_filter=lower_questions)
    ),
}


class Thinking(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.client = AsyncClient(URLS)
        self.addAsyncCleanup(self.client.close)
        self.id = uuid.uuid4()

    async def ask(self, model, options_of, text, on_call=None):
        async def read() -> str:
            if on_call:
                await on_call()
            return "17"

        agent = Agent(
            name="Clerk", model=model, instructions="Be brief. " * 9, tools=[function_tool(read)]
        )
        session = FastpacaSession(self.id, self.client, budget_tokens=600)
        await Runner.run(agent, text, max_turns=50, **options_of(session))

    async def talk(self, model, options_of):
        self.id = uuid.uuid4()
        for turn in range(TURNS):
            await self.ask(model, options_of, f"Q{turn}" + " word" * model.random.randrange(60))
        self.assertGreater(model.judge.count_cuts(), 0)

    async def test_a_chat_outlives_its_cuts(self):
        for seed, (way, options_of) in enumerate([*WAYS.items()] * 2):
            with self.subTest(way=way, seed=seed):
                model = Thinker(seed)
                await self.talk(model, options_of)
                judge = model.judge
                # The session's own read has none of the thinking of earlier runs.
                losses = judge.count_cuts() + (0 if way == "run_options" else TURNS)
                self.assertLessEqual(judge.count_losses(), losses, judge.count_sent())

    async def test_an_sdk_that_converts_only_replies_with_an_id(self):
        def as_in_0_22(item):
            return item if item.get("role") == "assistant" and "id" in item else None

        model = Thinker(1)
        with mock.patch.object(Converter, "maybe_response_output_message", as_in_0_22):
            for options_of in WAYS.values():
                await self.ask(model, options_of, "Q")
        self.assertIn("R1 ", json.dumps(model.inputs[-1]))

    async def test_responses_out_of_order_are_no_deletion(self):
        session = FastpacaSession(self.id, self.client)
        turn = [{"role": "user", "content": "Q"}]
        thinking = {"type": "reasoning", "provider_data": {"thinking_blocks": [{"signature": "s"}]}}
        append_all = session.context.append_all

        async def overtaken(*args, **kwargs):
            done = await append_all(*args, **kwargs)
            session.context.append_all = append_all
            await session.add_items(turn)
            return done

        session.context.append_all = overtaken
        await session.add_items([*turn, thinking])
        self.assertEqual(await session.get_items(10), [*turn, thinking, *turn])

    async def test_gemini_keeps_its_reasoning(self):
        model = Thinker(1, "gemini/gemini-3-pro")
        await self.talk(model, WAYS["run_options"])
        for input in model.inputs:
            types = [item.get("type") for item in input]
            self.assertGreaterEqual(types.count("reasoning"), types.count("function_call"))

    async def test_an_alias_keeps_only_the_thinking_of_a_running_tool_loop(self):
        session = FastpacaSession(self.id, self.client, budget_tokens=100)
        data = {"model": "default", "thinking_blocks": [{"signature": "s"}]}
        thinking = {"type": "reasoning", "provider_data": data}
        call = {"type": "function_call", "call_id": "c", "name": "read", "arguments": "{}"}
        result = {"type": "function_call_output", "call_id": "c", "output": "17"}
        reply = {"role": "assistant", "content": "R"}
        earlier = [{"role": "user", "content": "word " * 500}, reply]
        loop = [{"role": "user", "content": "Q"}, thinking, call, result]
        for turn, stays in ((loop, True), ([*loop, reply], False)):
            given = mock.Mock(model_data=ModelInputData([*earlier, *turn], None))
            self.assertEqual(thinking in session.input_filter(given).input, stays)

    async def test_a_local_cut_removes_all_thinking(self):
        session = FastpacaSession(self.id, self.client, budget_tokens=300)
        model = Thinker(0)
        model.random.random = lambda: 0 if len(model.inputs) < 12 else 1  # eleven calls
        options = {
            "session": session,
            "run_config": RunConfig(call_model_input_filter=session.input_filter),
        }
        await self.ask(model, lambda _: options, "Q")
        self.assertGreater(model.judge.count_cuts(), 0)

    async def test_a_run_stores_nothing_from_before_a_deletion(self):
        for way, options_of in WAYS.items():
            with self.subTest(way=way):
                self.id = uuid.uuid4()
                chat = self.client.context(self.id)
                await FastpacaSession(self.id, self.client).add_items(
                    [{"role": "user", "content": "secret"}]
                )
                model = Thinker(0)
                model.random.random = iter((0, 1)).__next__  # one call
                with suppress(FastpacaError):
                    await self.ask(model, options_of, "Q", on_call=chat.purge)
                await self.ask(Thinker(0), options_of, "A new start")
                self.assertNotIn(
                    "secret", json.dumps([one async for one in chat.messages(live=False)])
                )
