"""An agent of the OpenAI Agents SDK, with its SQLAlchemy session or with ours."""

import asyncio
import json
import uuid
from collections.abc import Callable
from typing import Any

import agents
from agents.extensions.memory import SQLAlchemySession
from fastpaca import AsyncClient
from fastpaca.agents import FastpacaSession
from openai.types.responses import (
    ResponseFunctionToolCall,
    ResponseOutputMessage,
    ResponseOutputText,
)
from script import OWNER, Ask, Script, ToolCall
from sqlalchemy.ext.asyncio import create_async_engine

# Returns the options of a run in a chat.
RunOptions = Callable[[str], dict[str, Any]]


def item_of(output: ToolCall | str) -> ResponseFunctionToolCall | ResponseOutputMessage:
    if isinstance(output, ToolCall):
        arguments = json.dumps({"page": output.page})
        return ResponseFunctionToolCall(
            type="function_call", call_id=output.id, name="read_page", arguments=arguments
        )
    return ResponseOutputMessage(
        type="message",
        id=f"msg_{uuid.uuid4().hex}",
        role="assistant",
        status="completed",
        content=[ResponseOutputText(type="output_text", text=output, annotations=[])],
    )


class ScriptedModel(agents.Model):
    def __init__(self, script: Script) -> None:
        self.script = script

    async def get_response(
        self, system_instructions: Any, input: Any, *_: Any, **__: Any
    ) -> agents.ModelResponse:
        item = item_of(self.script.call_model(input))
        return agents.ModelResponse([item], agents.Usage(), None)

    def stream_response(self, *_: Any, **__: Any) -> Any:
        raise NotImplementedError("the benchmark does not stream")


async def postgres_options(url: str, script: Script) -> RunOptions:
    engine = create_async_engine(url.replace("postgres:", "postgresql+asyncpg:", 1))
    # A session creates the tables at its first use.
    await SQLAlchemySession("first", engine=engine, create_tables=True).get_items()

    def options(chat: str) -> dict[str, Any]:
        settings = agents.SessionSettings(limit=script.kept_messages())
        return {"session": SQLAlchemySession(chat, engine=engine, session_settings=settings)}

    return options


def fastpaca_options(address: str, script: Script) -> RunOptions:
    client = AsyncClient(f"http://{address}")

    def options(chat: str) -> dict[str, Any]:
        session = FastpacaSession(chat, client.for_owner(OWNER), budget_tokens=script.budget)
        return session.run_options()

    return options


def connect(store: str, address: str, script: Script) -> Ask:
    @agents.function_tool
    async def read_page(page: int) -> str:
        """Returns a page of the manual."""
        return script.exchange.outputs[page]

    agents.set_tracing_disabled(True)
    agent = agents.Agent(
        name="Clerk", instructions="Answer briefly.", model=ScriptedModel(script), tools=[read_page]
    )
    loop = asyncio.Runner()
    if store == "postgres":
        options = loop.run(postgres_options(address, script))
    else:
        options = fastpaca_options(address, script)
    return lambda chat, question: loop.run(agents.Runner.run(agent, question, **options(chat)))
