"""A streaming chat back end. Start it, then open http://127.0.0.1:8000

GET    /chats?cursor=...      a page of the sidebar
GET    /chats/ID              the newest messages
GET    /chats/ID/events       changes, and the reply that is being written
POST   /chats/ID              a question: {"id": ..., "text": ..., "replaces": ...}
PATCH  /chats/ID              renames or pins: {"title": ..., "pinned": ...}
DELETE /chats/ID/reply        stops the reply
PUT    /chats/ID/ratings/SEQ  rates a reply: {"rating": "up", "down" or null}
POST   /chats/ID/share        returns a link that only reads this chat
DELETE /chats/ID/share        ends all such links
"""

import contextlib
import json
import os
import secrets
import threading
import time
from collections.abc import Iterable, Iterator
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, unquote, urlencode, urlsplit

from fastpaca import Client, Context, FastpacaError
from fastpaca.types import ContextInfo, Message, Window

PAGE_SIZE = 10
TITLE_LENGTH = 60
SHARE_SECONDS = 7 * 86400
#: The store's address for the page of a share link.
PUBLIC_STORE = os.environ.get("PUBLIC_STORE", "http://localhost:4000")

store = Client()


def model(messages: list[Message]) -> Iterator[str]:
    """Stands in for a model: put your provider's streaming call here."""
    question = messages[-1]["content"]
    words = f"I can see {len(messages)} of our messages. You wrote: {question}".split()
    if "count" in question.lower():
        words = [str(n) for n in range(1, 10_000)]
    for n, word in enumerate(words):
        time.sleep(0.05)
        yield f" {word}" if n else word


def unanswered(chat: Context) -> str | None:
    """Returns the id of the question that waits for its reply, if there is one."""
    for message in chat.messages(from_seq=-1):
        if message["role"] == "user":
            return message.get("id")
    return None


def ask(chat: Context, id: str, text: str, replaces: str | None) -> None:
    """Stores a question, or puts it in the place of an earlier one, and starts its reply."""
    earlier = unanswered(chat)
    question = {"id": id, "role": "user", "content": text}
    if replaces:
        written = chat.rewrite(replaces, [question], key=id)
        window = chat.window(format="openai", record=True)
    else:
        window = chat.turn(question, key=id, format="openai", record=True)
        written = window["appended"]
    if written.get("deduplicated"):
        return  # the browser has repeated its request
    if earlier:
        chat.stop_draft(f"reply-{earlier}")
    # Not in the request: the reply must go on when the user refreshes the page or closes the tab.
    threading.Thread(target=reply, args=[chat, id, window]).start()


def reply(chat: Context, question_id: str, window: Window) -> None:
    """Streams the model's reply to all tabs, and stores it if its question still waits."""
    with chat.draft(f"reply-{question_id}") as draft:
        for piece in model(window["messages"]):
            if not draft.write(piece):
                break  # stopped: the text so far is the reply
        while True:
            version = chat.info()["version"]
            if unanswered(chat) != question_id:
                return  # the user has edited it, or asked another
            try:
                draft.end(if_version=version, record=window.get("record"))
                return
            except FastpacaError as error:
                if error.code != "conflict":  # a conflict is a write since the check above
                    raise


def history(chat: Context) -> dict[str, object]:
    info = chat.info()  # read first, so that the events after its version miss nothing
    messages = []
    for message in chat.messages(from_seq=-50):
        shown = {"id": message.get("id"), "role": message["role"], "text": message["content"]}
        if message["role"] == "assistant":
            shown["seq"] = message["seq"]
            shown["rating"] = info["metadata"].get(f"rating:{message['seq']}")
        messages.append(shown)
    return {"version": info["version"], "messages": messages}


def sidebar(mine: Client, cursor: str | None) -> dict[str, object]:
    """Returns a page of chats by their newest message. The first page begins with the pinned."""
    pinned = [] if cursor else list(mine.contexts(metadata={"pinned": True}))
    page = mine.contexts_page(page_size=PAGE_SIZE, cursor=cursor)
    others = [info for info in page["contexts"] if not info["metadata"].get("pinned")]
    return {"chats": [row(info) for info in pinned + others], "cursor": page["next_cursor"]}


def row(info: ContextInfo) -> dict[str, object]:
    title = info["metadata"].get("title", info["id"])
    return {"id": info["id"], "title": title, "pinned": bool(info["metadata"].get("pinned"))}


def label(chat: Context, sent: dict[str, Any]) -> dict[str, object]:
    """Renames or pins a chat. The browser can set no other field of the metadata."""
    changes: dict[str, object] = {}
    if "title" in sent:
        changes["title"] = str(sent["title"])[:TITLE_LENGTH]
    if "pinned" in sent:
        changes["pinned"] = bool(sent["pinned"])
    return row(chat.patch_metadata(changes))


def rate(chat: Context, seq: int, rating: object) -> None:
    """Stores a rating in the chat's metadata, because an edit of the reply withdraws a summary."""
    chat.message(seq)  # fails if there is no such message
    chat.patch_metadata({f"rating:{seq}": rating if rating in ("up", "down") else None})


def share(mine: Client, chat: Context) -> str:
    """Returns a link whose token works while the chat keeps its owner and its field "share"."""
    mark = {"share": chat.info()["metadata"].get("share") or secrets.token_hex(16)}
    issued = mine.create_token([chat.id], metadata=mark, expires_in=SHARE_SECONDS)
    chat.patch_metadata(mark)
    return "/shared#" + urlencode({"id": chat.id, "token": issued["token"]})


def html(name: str) -> str:
    text = Path(__file__).with_name(name).read_text()
    return text.replace("PUBLIC_STORE", json.dumps(PUBLIC_STORE))


def events(chat: Context, cursor: str | None) -> Iterator[str]:
    # Writing a ping fails once the browser has gone, which ends this loop.
    with chat.events(cursor, drafts=True, include_messages=False, pings=True) as stream:
        for event in stream:
            yield f"data: {json.dumps(event)}\n\n"


class Handler(BaseHTTPRequestHandler):
    def owner(self) -> dict[str, str]:
        """Trusts a cookie, so that you can try several users. Take the user from your session."""
        cookie = SimpleCookie(self.headers.get("Cookie", "")).get("user")
        return {"user": cookie.value if cookie else "demo"}

    def route(self) -> None:
        url = urlsplit(self.path)
        cursor = parse_qs(url.query).get("cursor", [None])[0]
        mine = store.for_owner(self.owner())
        match self.command, *map(unquote, url.path.split("/")[1:]):
            case "GET", "":
                self.respond(200, "text/html", [html("index.html")])
            case "GET", "shared":
                self.respond(200, "text/html", [html("shared.html")])
            case "GET", "chats":
                self.respond_json(200, sidebar(mine, cursor))
            case "GET", "chats", id:
                chat = mine.get(id, self.owner())  # it also fails for a soft-deleted chat
                self.respond_json(200, history(chat))
            case "GET", "chats", id, "events":
                # A missing chat must fail before the stream begins.
                chat = mine.get(id, self.owner())
                self.respond(200, "text/event-stream", events(chat, cursor))
            case "POST", "chats", id:
                sent = self.body()
                chat = mine.get_or_create(id, metadata={"title": str(sent["text"])[:TITLE_LENGTH]})
                ask(chat, str(sent["id"]), str(sent["text"]), sent.get("replaces"))
                self.respond(204, "text/plain", [])
            case "PATCH", "chats", id:
                self.respond_json(200, label(mine.context(id), self.body()))
            case "PUT", "chats", id, "ratings", seq if seq.isdecimal():
                rate(mine.context(id), int(seq), self.body().get("rating"))
                self.respond(204, "text/plain", [])
            case "POST", "chats", id, "share":
                self.respond_json(200, {"link": share(mine, mine.context(id))})
            case "DELETE", "chats", id, "share":
                mine.context(id).patch_metadata({"share": None})
                self.respond(204, "text/plain", [])
            case "DELETE", "chats", id, "reply":
                chat = mine.context(id)
                if question_id := unanswered(chat):
                    chat.stop_draft(f"reply-{question_id}")
                self.respond(204, "text/plain", [])
            case _:
                self.respond_json(404, {"error": "not_found"})

    def serve(self) -> None:
        try:
            self.route()
        except FastpacaError as error:
            self.respond_json(error.status or 503, {"error": error.code})

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = serve

    def body(self) -> Any:
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def respond_json(self, status: int, value: object) -> None:
        self.respond(status, "application/json", [json.dumps(value) + "\n"])

    def respond(self, status: int, content_type: str, pieces: Iterable[str]) -> None:
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.end_headers()
        with contextlib.suppress(ConnectionError):  # the browser has gone
            for piece in pieces:
                self.wfile.write(piece.encode())


ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8000"))), Handler).serve_forever()
