"""Drives the Agents SDK. If the recipe has no session, the driver resends the history."""

from typing import Any

from agents import Agent, ModelSettings, Runner, function_tool
from driver import INSTRUCTIONS, lookup, recipe, serve

given = recipe()
session = given.get("session")
agent = Agent(
    name="Clerk",
    instructions=INSTRUCTIONS,
    model=given["model"],
    model_settings=given.get("model_settings", ModelSettings()),
    tools=[function_tool(lookup)],
)
histories: list[list[Any]] = [[]]  # after each turn


async def remove_last_turn() -> None:
    if session is None:
        histories.pop()
        return
    while (await session.pop_item()).get("role") != "user":
        pass


async def reply_to(command: str, text: str) -> str:
    if command == "edit":
        await remove_last_turn()
    items = [*histories[-1], {"role": "user", "content": text}]
    options = {} if session is None else session.run_options()
    if command == "stream":
        result = Runner.run_streamed(agent, items, **options)
        async for _ in result.stream_events():
            pass
    else:
        result = await Runner.run(agent, items, **options)
    if session is None:
        histories.append(result.to_input_list())
    return result.final_output


serve(reply_to)
