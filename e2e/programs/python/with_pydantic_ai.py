"""Drives an agent of Pydantic AI, which resends its history."""

from driver import INSTRUCTIONS, lookup, recipe, serve
from pydantic_ai import Agent
from pydantic_ai.messages import ModelMessage

agent = Agent(recipe()["model"], instructions=INSTRUCTIONS, tools=[lookup])
turns: list[list[ModelMessage]] = []


async def reply_to(command: str, text: str) -> str:
    if command == "edit":
        turns.pop()
    history = [message for turn in turns for message in turn]
    if command == "stream":
        async with agent.run_stream_events(text, message_history=history) as events:
            result = [event async for event in events][-1].result
    else:
        result = await agent.run(text, message_history=history)
    turns.append(result.new_messages())
    return result.output


serve(reply_to)
