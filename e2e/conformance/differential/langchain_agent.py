"""The driver of TestSameAsOwnMemory for LangChain's create_agent."""

import asyncio
from typing import Any

from fastpaca.langgraph import FastpacaSaver
from langchain.agents import create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware, ModelRequest, wrap_model_call
from langchain_core.messages import HumanMessage
from langchain_core.tools import tool
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.types import Command
from rig import OWNER, TOOLS, Fields, execute, play_turns, redact

memory = InMemorySaver()
tools = [tool(name)(execute) for name in TOOLS]


async def play(plot: Fields, turn: Fields) -> None:
    @wrap_model_call
    async def own(request: ModelRequest, handler: Any) -> Any:
        messages = request.messages + ([HumanMessage("NOTE")] if plot["adds"] else [])
        if plot["redacts"]:
            messages = [one.model_copy(update={"content": redact(one.content)}) for one in messages]
        offered = [one for one in request.tools if one.name != "refund" or not plot["hides"]]
        return await handler(request.override(messages=messages, tools=offered))

    middleware = [HumanInTheLoopMiddleware({"deploy": True}), own]
    options = {"checkpointer": memory, "middleware": middleware}
    if plot["ours"]:
        saver = FastpacaSaver(prefix="", owner=OWNER, budget_tokens=plot["budget"])
        options = saver.agent_options(*middleware)
        if plot["bare"]:
            options["middleware"] = [saver.middleware()]
        if plot["early"]:
            options["middleware"].reverse()
    model = ChatOpenAI(
        model="mock",
        base_url=plot["model_url"],
        streaming=plot["streams"],
        use_responses_api=plot["protocol"] == "responses",
        output_version=plot.get("output_version"),
    )
    agent = create_agent(model, tools, system_prompt="Be brief.", **options)
    config = {"configurable": {"thread_id": plot["chat"]}}
    given = {"messages": [turn["question"]]}
    if turn["image"]:
        image = {"type": "image_url", "image_url": {"url": turn["image"]}}
        given = {"messages": [HumanMessage([{"type": "text", "text": turn["question"]}, image])]}
    while "__interrupt__" in await agent.ainvoke(given, config, durability="sync"):
        if turn["abandons"]:
            return
        decision = {"type": "approve" if turn["approves"] else "reject"}
        given = Command(resume={"decisions": [decision]})


asyncio.run(play_turns(play))
