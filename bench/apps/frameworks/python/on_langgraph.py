"""LangChain's agent, with the official Postgres saver or with ours."""

import functools
from typing import Any

from fastpaca import Client
from fastpaca.langgraph import FastpacaSaver
from langchain.agents import create_agent
from langchain.agents.middleware import wrap_model_call
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, BaseMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.tools import tool
from script import OWNER, Ask, Script, ToolCall


def scripted_model(script: Script) -> BaseChatModel:
    class ScriptedModel(BaseChatModel):
        @property
        def _llm_type(self) -> str:
            return "scripted"

        def bind_tools(self, *_: Any, **__: Any) -> BaseChatModel:
            return self

        def _generate(self, messages: list[BaseMessage], *_: Any, **__: Any) -> ChatResult:
            output = script.call_model(messages)
            metadata = {"model_name": "m"}
            if isinstance(output, ToolCall):
                call = {"id": output.id, "name": "read_page", "args": {"page": output.page}}
                message = AIMessage("", tool_calls=[call], response_metadata=metadata)
            else:
                message = AIMessage(output, response_metadata=metadata)
            return ChatResult(generations=[ChatGeneration(message=message)])

    return ScriptedModel()


def postgres_options(url: str, script: Script) -> dict[str, Any]:
    # The other row does not carry these modules through its garbage collections.
    import psycopg
    from langgraph.checkpoint.postgres import PostgresSaver

    @wrap_model_call
    def trim(request: Any, handler: Any) -> Any:
        current = 1 + 2 * len(script.windows)  # the question, and the calls with their results
        window = request.messages[-(script.kept_messages() + current) :]
        return handler(request.override(messages=window))

    # These are the settings of PostgresSaver.from_conn_string.
    connection = psycopg.connect(
        url, autocommit=True, prepare_threshold=0, row_factory=psycopg.rows.dict_row
    )
    saver = PostgresSaver(connection)
    saver.setup()
    return {"checkpointer": saver, "middleware": [trim]}


def owner_of(config: Any) -> dict[str, str]:
    return {"user": config["configurable"]["user"]}


def connect(store: str, address: str, script: Script) -> Ask:
    @tool
    def read_page(page: int) -> str:
        """Returns a page of the manual."""
        return script.exchange.outputs[page]

    model = scripted_model(script)
    if store == "postgres":
        agent = create_agent(model, [read_page], **postgres_options(address, script))
        return lambda chat, question: agent.invoke(
            {"messages": [question]}, {"configurable": {"thread_id": chat}}
        )

    client = Client(f"http://{address}")

    @functools.cache  # the budget comes with the first scene
    def shared_agent(budget: int) -> Any:
        # As in the guide, all users share the saver and the agent.
        saver = FastpacaSaver(client, owner=owner_of, budget_tokens=budget)
        return create_agent(model, [read_page], **saver.agent_options())

    def ask(chat: str, question: str) -> object:
        config = {"configurable": {"thread_id": chat, **OWNER}}
        return shared_agent(script.budget).invoke({"messages": [question]}, config)

    return ask
