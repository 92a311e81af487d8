"""The driver of TestLongRun for LangChain's create_agent."""

import os
import sys
from urllib.request import urlopen

from fastpaca.langgraph import FastpacaSaver
from langchain.agents import create_agent
from langchain_openai import ChatOpenAI
from langgraph.types import Command, interrupt

MODEL_URL = os.environ["MODEL_URL"]


def result_of(tool: str, n: int) -> str:
    with urlopen(f"{MODEL_URL}/tools/{tool}?n={n}") as response:
        return response.read().decode()


def read(n: int) -> str:
    """Reads."""
    return result_of("read", n)


def screenshot(n: int) -> list[dict[str, object]]:
    """Looks."""
    url = "data:image/png;base64," + result_of("screenshot", n)
    return [{"type": "image_url", "image_url": {"url": url}}]


def deploy(n: int) -> str:
    """Deploys."""
    interrupt("May I?")
    return result_of("deploy", n)


model = ChatOpenAI(model="mock", api_key="mock", base_url=MODEL_URL)
tools = [read, screenshot, deploy]
thread = {"configurable": {"thread_id": os.environ["CHAT"], "user": "u7"}, "recursion_limit": 1000}
for action in sys.argv[1:]:
    saver = FastpacaSaver(
        prefix="",
        owner=lambda config: {"user": config["configurable"]["user"]},
        budget_tokens=int(os.environ["BUDGET"]),
    )
    agent = create_agent(model, tools, system_prompt="Work step by step.", **saver.agent_options())
    given = Command(resume=True) if action == "approve" else {"messages": [action]}
    # By default LangGraph saves in the background, so a killed process may lose its last steps.
    agent.invoke(given, thread, durability="sync")
