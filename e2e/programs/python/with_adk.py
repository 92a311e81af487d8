"""Drives an agent of Google's ADK, with its session in memory."""

from driver import INSTRUCTIONS, lookup, recipe, serve
from google.adk.agents import Agent, RunConfig
from google.adk.agents.run_config import StreamingMode
from google.adk.runners import InMemoryRunner
from google.genai.types import Content, Part

agent = Agent(name="clerk", model=recipe()["model"], instruction=INSTRUCTIONS, tools=[lookup])
runner = InMemoryRunner(agent, app_name="shop")
runner.auto_create_session = True
session = {"user_id": "u7", "session_id": "chat-1"}
invocations: list[str] = []


async def reply_to(command: str, text: str) -> str:
    if command == "edit":
        await runner.rewind_async(**session, rewind_before_invocation_id=invocations.pop())
    mode = StreamingMode.SSE if command == "stream" else StreamingMode.NONE
    question = Content(role="user", parts=[Part(text=text)])
    events = runner.run_async(
        **session, new_message=question, run_config=RunConfig(streaming_mode=mode)
    )
    last = [event async for event in events][-1]
    invocations.append(last.invocation_id)
    return "".join(part.text or "" for part in last.content.parts)


serve(reply_to)
