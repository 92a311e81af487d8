"""A shop assistant with a tool. It reads the user's messages from standard input.

Usage: assistant.py USER CHAT    continue or start a conversation
       assistant.py USER         list the user's conversations
"""

import json
import os
import sys

from fastpaca import Client
from openai import OpenAI
from openai.types.chat import ChatCompletionMessageFunctionToolCall as ToolCall

MODEL = os.environ.get("MODEL", "gpt-6.1-terra")
MAX_STEPS = 10
SYSTEM = {"role": "system", "content": "You sell bicycle parts. Be brief."}
STOCK_TOOL = {
    "type": "function",
    "function": {
        "name": "stock",
        "description": "Returns how many units of a part are in stock.",
        "parameters": {"type": "object", "properties": {"sku": {"type": "string"}}},
    },
}

store, openai = Client(), OpenAI()


def run_tool(call: ToolCall) -> dict[str, str]:
    sku = json.loads(call.function.arguments).get("sku")
    units = {"A-19": 17, "C-30": 4}.get(sku, 0)
    return {"role": "tool", "tool_call_id": call.id, "content": str(units)}


def reply(user: str, chat_id: str, text: str) -> str:
    mine = store.for_owner({"user": user})
    chat = mine.get_or_create(chat_id, metadata={"title": text[:40]})
    window = chat.turn({"role": "user", "content": text}, format="openai", record=True)
    for _ in range(MAX_STEPS):
        completion = openai.chat.completions.create(
            model=MODEL,
            messages=[SYSTEM, *window["messages"]],
            tools=[STOCK_TOOL],
            reasoning_effort="none",  # tools with reasoning need the Responses API
        )
        chat.report_usage(window["used_tokens"], usage=completion.usage)
        message = completion.choices[0].message
        record = window.get("record")
        if not message.tool_calls:
            chat.append(message, record=record)
            return message.content or ""
        results = [run_tool(call) for call in message.tool_calls]
        window = chat.turn([message, *results], format="openai", record=record)
    sys.exit(f"no reply after {MAX_STEPS} tool calls")


match sys.argv[1:]:
    case [user]:
        for info in store.for_owner({"user": user}).contexts():
            print(info["id"], info["metadata"].get("title", ""))
    case [user, chat_id]:
        for line in filter(None, map(str.strip, sys.stdin)):
            print(reply(user, chat_id, line), flush=True)
    case _:
        sys.exit(__doc__)
