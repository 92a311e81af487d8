"""Keeps each conversation in a list of Redis, as ../go/rival.go does."""

import base64
import os
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

import hiredis  # noqa: F401  (without it, redis would fall back to a slower parser)
import orjson
import redis
import tiktoken
from tiktoken_ext import openai_public

MESSAGE_OVERHEAD = 4  # the tokens of a message beside its text
STEP_MESSAGES = 2  # so many stay even if they exceed the budget
TOOL = ord("t")

Message = dict[str, Any]
# The tokens, whether it is a tool result, and the message. A plain tuple is the fastest to create.
Entry = tuple[int, bool, Any]


@dataclass
class Chat:
    """What the process remembers of a conversation."""

    size: int = 0  # the messages of the last window
    length: int = 0  # of the list when that window was made
    window: list[Entry] = field(default_factory=list)  # empty unless windows are kept


class Rival:
    def __init__(self, address: str, keeps_windows: bool) -> None:
        self.db = redis.Redis.from_url("redis://" + address)
        self.encode = load_tokenizer().encode_ordinary
        self.keeps_windows = keeps_windows
        self.chats: defaultdict[str, Chat] = defaultdict(Chat)

    def turn(self, id: str, messages: list[Message], budget: int) -> list[Message]:
        chat = self.chats[id]
        added = [(self.count(m), m["role"] == "tool", m) for m in messages]
        # A row has the count, a space, the role's first letter and the JSON.
        rows = [b"%d %s%s" % (n, m["role"][0].encode(), orjson.dumps(m)) for n, _, m in added]
        wanted = chat.size * 9 // 8 + 8  # so many rows nearly always hold the next window
        if self.keeps_windows:
            length = self.db.rpush(id, *rows)
            if length == chat.length + len(added):
                window, _ = cut(chat.window + added, budget)
            else:  # another process has written
                window = self.read(id, None, wanted, budget)
            chat.length = length
            chat.window = window
        else:
            pipeline = self.db.pipeline(transaction=False)
            _, newest = pipeline.rpush(id, *rows).lrange(id, -wanted, -1).execute()
            window = self.read(id, newest, wanted, budget)
        chat.size = len(window)
        return [entry[2] for entry in window]

    def count(self, message: Message) -> int:
        text = message["content"] or ""
        for call in message.get("tool_calls", ()):
            text += call["function"]["name"] + call["function"]["arguments"]
        return MESSAGE_OVERHEAD + len(self.encode(text))

    def read(self, id: str, rows: list[bytes] | None, wanted: int, budget: int) -> list[Entry]:
        """Returns the window from the newest wanted rows, or from more if they do not fill it."""
        if rows is None:
            rows = self.db.lrange(id, -wanted, -1)
        parts = (row.partition(b" ") for row in rows)
        window, full = cut([(int(n), rest[0] == TOOL, rest) for n, _, rest in parts], budget)
        if full or len(rows) < wanted:
            return [(n, is_result, orjson.loads(rest[1:])) for n, is_result, rest in window]
        return self.read(id, None, 2 * wanted, budget)


def cut(entries: list[Entry], budget: int) -> tuple[list[Entry], bool]:
    """Returns the newest entries that fit, and whether the budget has left any out."""
    start = len(entries)
    while start and (entries[start - 1][0] <= budget or len(entries) - start < STEP_MESSAGES):
        start -= 1
        budget -= entries[start][0]
    full = start > 0
    # A provider rejects a tool result without its call.
    while entries[start][1]:
        start += 1
    return entries[start:], full


def load_tokenizer() -> tiktoken.Encoding:
    """Returns o200k_base with the vocabulary in the file VOCABULARY, instead of downloading it."""
    with open(os.environ["VOCABULARY"]) as lines:
        ranks = {base64.b64decode(token): int(rank) for token, rank in map(str.split, lines)}
    openai_public.load_tiktoken_bpe = lambda *_args, **_options: ranks
    return tiktoken.Encoding(**openai_public.o200k_base())
