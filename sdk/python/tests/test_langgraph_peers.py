"""The saver with LangGraph's own conformance suite, and with LangChain's Deep Agents."""

import asyncio
import contextlib
import json
import uuid
from collections.abc import AsyncIterator, Iterator
from typing import Any
from unittest import mock

from deepagents import create_deep_agent
from graphs import Model
from langchain_core.messages import AIMessage, BaseMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.types import Command
from test_langgraph_cache import Case, sent
from test_langgraph_delta import question, reads_of_messages

from fastpaca import Client
from fastpaca._transport import Transport
from fastpaca.langgraph import FastpacaSaver

#: The tool call with which the model replies to a question.
CALLS = {
    "write": ("write_file", {"file_path": "/a.txt", "content": "NOTES"}),
    "read": ("read_file", {"file_path": "/a.txt"}),
    "delegate": ("task", {"description": "write", "subagent_type": "general-purpose"}),
}


@contextlib.contextmanager
def received() -> Iterator[list[str]]:
    """Notes each response, as JSON."""
    bodies: list[str] = []
    call = Transport.call

    async def noted(*args: Any) -> Any:
        response = await call(*args)
        bodies.append(json.dumps(response))
        return response

    with mock.patch.object(Transport, "call", noted):
        yield bodies


class Worker(Model):
    @property
    def _llm_type(self) -> str:
        return "mock"

    def _generate(self, messages: list[BaseMessage], *_: object, **__: object) -> ChatResult:
        self.prompts.append([one.text for one in messages if one.type != "system"])
        reply = AIMessage("Yes.")
        if messages[-1].text in CALLS:
            name, args = CALLS[messages[-1].text]
            reply = AIMessage("", tool_calls=[{"id": uuid.uuid4().hex, "name": name, "args": args}])
        return ChatResult(generations=[ChatGeneration(message=reply)])


class Conformance(Case):
    def test_langgraphs_suite(self) -> None:
        @checkpointer_test(name="FastpacaSaver")
        async def new_saver() -> AsyncIterator[FastpacaSaver]:
            yield FastpacaSaver(self.client, prefix=f"{uuid.uuid4()}:")

        report = asyncio.run(validate(new_saver))
        self.assertEqual([one for result in report.results.values() for one in result.failures], [])
        self.assertTrue(report.passed_all_base())


class DeepAgents(Case):
    def setUp(self) -> None:
        super().setUp()
        self.model = Worker(prompts=[])

    def agent_of(self, client: Client, **options: Any) -> Any:
        return create_deep_agent(self.model, **FastpacaSaver(client).agent_options(), **options)

    def test_a_turn_costs_what_is_new(self) -> None:
        agent = self.agent_of(self.client)
        for text in ("write", "Hi"):
            agent.invoke(question(text), self.config)
        for text in ("Hi", "Hi", "read"):
            with sent() as requests:
                agent.invoke(question(text), self.config)
            self.assertEqual(reads_of_messages(requests), [])
            self.assertLessEqual(len(requests), 25)
        self.assertIn("NOTES", self.model.prompts[-1][-1])

    def test_a_late_turn_downloads_as_much_as_an_early_one(self) -> None:
        agent = self.agent_of(self.client)
        sizes = []
        for _ in range(16):
            with received() as bodies:
                agent.invoke(question("Hi"), self.config)
            sizes.append(sum(map(len, bodies)))
        self.assertLess(sizes[-1], 1.2 * sizes[2], sizes)

        *earlier, reply = self.cold.context(self.id).messages()
        ranges = reply["metadata"]["fastpaca_turn"]["sent"]
        read = [seq for first, last in ranges for seq in range(first, last + 1)]
        self.assertEqual(read, [one["seq"] for one in earlier])

    def test_states_of_a_saver_that_all_users_share(self) -> None:
        saver = FastpacaSaver(self.client, owner=lambda one: {"user": one["configurable"]["user"]})
        agent = create_deep_agent(self.model, **saver.agent_options())
        ann, bob = ({"configurable": {"thread_id": self.thread_id, "user": u}} for u in "ab")
        agent.invoke(question("write"), ann)
        agent.update_state(ann, question("A note."))
        states = [
            agent.get_state(ann),
            asyncio.run(agent.aget_state(ann)),
            next(agent.get_state_history(ann)),
        ]
        for state in states:
            self.assertIn("NOTES", repr(state.values["files"]))
            self.assertEqual(state.values["messages"][-1].text, "A note.")
        self.assertEqual(agent.get_state(bob).values, {})

    def test_a_purged_message_stays_purged_and_the_files_stay(self) -> None:
        agent = self.agent_of(self.client)
        for text in ("write", "SECRET"):
            agent.invoke(question(text, id=text), self.config)
        self.cold.context(self.id).purge_message("SECRET")
        state = asyncio.run(agent.ainvoke(question("read"), self.config))
        self.assertIn("NOTES", self.model.prompts[-1][-1])
        self.assertNotIn("SECRET", repr([state, self.model.prompts[-1]]))

    def test_another_process_resumes_a_subagent(self) -> None:
        options = {"interrupt_on": {"write_file": True}}
        paused = self.agent_of(self.client, **options).invoke(question("delegate"), self.config)
        self.assertIn("__interrupt__", paused)
        approval = Command(resume={"decisions": [{"type": "approve"}]})
        state = self.agent_of(self.open(), **options).invoke(approval, self.config)
        self.assertIn("NOTES", repr(state["files"]))
        self.assertEqual([one.text for one in state["messages"]], ["delegate", "", "Yes.", "Yes."])
