"""Drives the server of Open WebUI with the requests of its web page. It keeps the chat itself."""

import sys
import uuid
from typing import Any

import httpx
from driver import INSTRUCTIONS, serve

TOOL = '''
class Tools:
    def lookup(self, sku: str) -> str:
        """Looks up an article."""
        return sku.replace("sku", "result")
'''

url, model = sys.argv[1:]
http = httpx.Client(base_url=url + "/api", timeout=None)


def call(path: str, body: object = None) -> Any:
    response = http.request("GET" if body is None else "POST", path, json=body)
    assert response.is_success, response.text
    return response.json()


def current_chat() -> dict[str, Any] | None:
    chats = call("/v1/chats/")
    return call("/v1/chats/" + chats[0]["id"]) if chats else None


async def reply_to(command: str, text: str) -> str:
    chat = current_chat()
    parent = None
    tasks = {"follow_up_generation": True}
    if chat is None:
        call("/v1/tools/create", {"id": "stock", "name": "Stock", "content": TOOL, "meta": {}})
        tasks |= {"title_generation": True, "tags_generation": True}
    else:
        history = chat["chat"]["history"]
        parent = history["currentId"]
        if command == "edit":
            # An edit is a sibling of the last question.
            replaced = history["messages"][parent]["parentId"]
            parent = history["messages"][replaced]["parentId"]

    question = {"id": str(uuid.uuid4()), "parentId": parent, "role": "user", "content": text}
    reply_id = str(uuid.uuid4())
    request = {
        "model": model,
        # It runs tools only in a stream.
        "stream": True,
        "params": {"reasoning_effort": "none"},
        "messages": [{"role": "system", "content": INSTRUCTIONS}],
        "tool_ids": ["stock"],
        "chat_id": chat and chat["id"],
        "parent_id": parent,
        "user_message": question,
        "id": reply_id,
        "background_tasks": tasks,
    }
    call("/chat/completions", request)
    return str(current_chat()["chat"]["history"]["messages"][reply_id])


token = call("/v1/auths/signin", {"email": "", "password": ""})["token"]
http.headers["Authorization"] = "Bearer " + token
serve(reply_to)
