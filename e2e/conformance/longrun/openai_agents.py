"""The driver of TestLongRun for the OpenAI Agents SDK."""

import asyncio
import os
import sys
from urllib.request import urlopen

from agents import Agent, OpenAIProvider, Runner, RunState, ToolOutputImage, function_tool
from fastpaca.agents import FastpacaSession

MODEL_URL = os.environ["MODEL_URL"]


def result_of(tool: str, n: int) -> str:
    with urlopen(f"{MODEL_URL}/tools/{tool}?n={n}") as response:
        return response.read().decode()


@function_tool
def read(n: int) -> str:
    return result_of("read", n)


@function_tool
def screenshot(n: int) -> ToolOutputImage:
    return ToolOutputImage(image_url="data:image/png;base64," + result_of("screenshot", n))


@function_tool(needs_approval=True)
def deploy(n: int) -> str:
    return result_of("deploy", n)


async def approve(agent: Agent, saved: str) -> RunState:
    state = await RunState.from_string(agent, saved)
    for request in state.get_interruptions():
        state.approve(request)
    return state


async def main() -> None:
    model = OpenAIProvider(base_url=MODEL_URL, api_key="mock").get_model("mock")
    tools = [read, screenshot, deploy]
    agent = Agent(name="Clerk", instructions="Work step by step.", model=model, tools=tools)
    chat, budget = os.environ["CHAT"], int(os.environ["BUDGET"])
    saved = ""
    for action in sys.argv[1:]:
        session = FastpacaSession(chat, owner={"user": "u7"}, budget_tokens=budget)
        given = await approve(agent, saved) if action == "approve" else action
        result = await Runner.run(agent, given, max_turns=1000, **session.run_options())
        saved = result.to_state().to_string()


asyncio.run(main())
