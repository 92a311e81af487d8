"""Uses OpenAI's Conversations API of the server at FASTPACA_URL.

It does so as a program that was written for OpenAI, and fails with the first thing
that is not as the packages expect.
"""

import asyncio
import os
import time

from agents import Agent, OpenAIConversationsSession, Runner, function_tool
from agents.items import ModelResponse
from agents.models.interface import Model
from agents.usage import Usage
from openai import AsyncOpenAI, AuthenticationError, NotFoundError, OpenAI
from openai.types.responses import ResponseFunctionToolCall, ResponseOutputMessage, ResponseOutputText

BASE = os.environ["FASTPACA_URL"] + "/v1"
KEY = os.environ["FASTPACA_API_KEY"]


def user(text):
    return {"type": "message", "role": "user", "content": text}


def texts(items):
    return [item.content[0].text for item in items]


def refused(error, call, *args, **named):
    try:
        call(*args, **named)
    except error:
        return
    raise AssertionError(f"{call.__qualname__} did not raise {error.__name__}")


def conversations():
    client = OpenAI(base_url=BASE, api_key=KEY)
    api = client.conversations
    made = api.create(metadata={"topic": "demo"}, items=[user(str(n)) for n in range(45)])
    assert made.id.startswith("conv_") and abs(made.created_at - time.time()) < 3600, made
    assert api.retrieve(made.id).metadata == {"topic": "demo"}
    assert api.update(made.id, metadata={"user": "u1"}).metadata == {"topic": "demo", "user": "u1"}

    page = api.items.list(made.id)
    assert len(page.data) == 20 and page.has_more, page
    everything = list(page)
    assert texts(everything) == [str(n) for n in reversed(range(45))]
    assert texts(api.items.list(made.id, order="asc", limit=7)) == [str(n) for n in range(45)]
    one = everything[3]
    assert api.items.retrieve(one.id, conversation_id=made.id) == one
    assert api.items.delete(one.id, conversation_id=made.id).id == made.id
    refused(NotFoundError, api.items.retrieve, one.id, conversation_id=made.id)
    assert len(list(api.items.list(made.id))) == 44

    assert api.delete(made.id).deleted
    refused(NotFoundError, api.retrieve, made.id)
    refused(NotFoundError, api.items.create, made.id, items=[user("late")])
    refused(AuthenticationError, OpenAI(base_url=BASE, api_key="wrong").conversations.retrieve, made.id)


class Scripted(Model):
    """Calls a tool for each question, then says how many items it was given."""

    async def get_response(self, system_instructions, input, *args, **kwargs):
        if input[-1].get("role") == "user":
            output = ResponseFunctionToolCall(
                type="function_call", call_id=f"call_{len(input)}", name="stock", arguments='{"sku":"A-19"}'
            )
        else:
            text = ResponseOutputText(type="output_text", text=f"{len(input)} items", annotations=[])
            output = ResponseOutputMessage(
                id=f"msg_{len(input)}", type="message", role="assistant", status="completed", content=[text]
            )
        return ModelResponse(output=[output], usage=Usage(), response_id=None)

    def stream_response(self, *args, **kwargs):
        raise NotImplementedError


@function_tool
def stock(sku: str) -> str:
    """Says how many there are."""
    return f"17 pieces of {sku}"


async def session():
    client = AsyncOpenAI(base_url=BASE, api_key=KEY)
    chat = OpenAIConversationsSession(openai_client=client)
    assert await chat.get_items() == []
    model = Scripted()
    agent = Agent(name="Clerk", model=model, tools=[stock])
    first = await Runner.run(agent, "Is the A-19 in stock?", session=chat)
    assert first.final_output == "3 items", first.final_output
    second = await Runner.run(agent, "Really?", session=chat)
    assert second.final_output == "7 items", second.final_output

    # Another process goes on with the same conversation.
    again = OpenAIConversationsSession(conversation_id=chat.session_id, openai_client=client)
    items = await again.get_items()
    kinds = ["message", "function_call", "function_call_output", "message"]
    assert [item["type"] for item in items] == kinds * 2, items
    assert items[2]["output"] == "17 pieces of A-19", items[2]
    assert await again.get_items(3) == items[-3:]
    assert await again.pop_item() == items[-1]
    assert await again.get_items() == items[:-1]

    # Histories that are longer than a page, and than a request to OpenAI
    await again.add_items([user(str(n)) for n in range(250)])
    assert len(await again.get_items()) == 257
    assert len(await again.get_items(150)) == 150
    await again.clear_session()
    assert await again.get_items() == []


if __name__ == "__main__":
    conversations()
    asyncio.run(session())
    print("all as expected")
