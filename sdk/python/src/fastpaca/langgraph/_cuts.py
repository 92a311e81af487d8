"""Takes out of a LangChain message what the window has cut from its stored form."""

from __future__ import annotations

from typing import Any

from langchain_core.messages import AIMessage, BaseMessage, ToolMessage

from ..types import Message, Window
from ._messages import CALL_BLOCKS, content_of, without_blocks
from ._resent import without_resent

Block = dict[str, Any]


def hosted_calls_in(window: Window) -> set[str]:
    """Returns the ids of LangChain's standard blocks for the calls of a provider's own tools."""
    contents = (entry.get("content") for entry in window["messages"])
    blocks = (block for one in contents if isinstance(one, list) for block in _blocks(one))
    return {
        str(one["id"]) for one in blocks if one.get("type") == "server_tool_call" and "id" in one
    }


def as_in_window(message: BaseMessage, stored: Message, hosted_calls: set[str]) -> BaseMessage:
    """Returns the message as the window has it, which may lack blocks, calls or part of a result.

    A message that lacks nothing is returned itself. No message is changed in place.
    """
    content = stored.get("content") or ""
    has_calls = isinstance(message, AIMessage) and (
        message.tool_calls or message.invalid_tool_calls
    )
    if isinstance(content, str) and content == message.content and not has_calls:
        return message  # the common case
    if isinstance(message, ToolMessage):
        forms = (content_of(message, text_only=False) or "", content_of(message, text_only=True))
        return message if content in forms else message.model_copy(update={"content": content})
    lacks_blocks = _lacks_blocks(message, content, hosted_calls)
    if not isinstance(message, AIMessage):
        return message.model_copy(update={"content": content}) if lacks_blocks else message

    calls = {call["id"] for call in stored.get("tool_calls") or ()}
    lacks_calls = len(calls) < len(_call_ids(message))
    if lacks_calls:
        message = _with_calls(message, calls)
    # A remaining call needs its reasoning and its signature.
    if calls or not (lacks_calls or lacks_blocks):
        return message
    reply = without_resent(message)
    if lacks_blocks:
        reply.content = [*_without_references(_blocks(content))]
    return reply


def _blocks(content: object) -> list[Block]:
    return [one for one in content if isinstance(one, dict)] if isinstance(content, list) else []


def _lacks_blocks(message: BaseMessage, served: object, hosted_calls: set[str]) -> bool:
    # An outline, and content that the server has rejected, are stored as a text.
    if not isinstance(served, list) or len(served) >= len(message.content):
        return False
    whole = _blocks(content_of(message, text_only=False))
    # The server cannot pair a standard result with a call of several steps before, and drops it.
    if any(str(one.get("tool_call_id")) in hosted_calls and one not in served for one in whole):
        return False
    return _count_filled(_blocks(served)) < _count_filled(whole)


def _count_filled(blocks: list[Block]) -> int:
    """Counts all blocks but blank texts, which a window drops from uncut messages too."""
    return sum(one.get("type") != "text" or bool(str(one.get("text")).strip()) for one in blocks)


def _without_references(blocks: list[Block]) -> list[Block]:
    """Removes from texts what refers to the blocks that were cut.

    Claude rejects a citation without its source, and OpenAI an id without its reasoning.
    """
    references = {"citations", "annotations", "id"}
    kept = []
    for block in blocks:
        if block.get("type") == "reasoning":
            references.discard("id")
        unwanted = references if block.get("type") == "text" else ()
        kept.append({name: value for name, value in block.items() if name not in unwanted})
    return kept


def _call_ids(message: AIMessage) -> set[str]:
    return {call["id"] or "" for call in (*message.tool_calls, *message.invalid_tool_calls)}


def _with_calls(message: AIMessage, kept: set[str]) -> AIMessage:
    """Removes the other calls from all the places that chat models read them from."""
    copy = without_blocks(
        message,
        lambda block: (
            block.get("type") in CALL_BLOCKS
            and (block.get("call_id") or block.get("id")) not in kept
        ),
    )
    copy.tool_calls = [call for call in message.tool_calls if call["id"] in kept]
    copy.invalid_tool_calls = [call for call in message.invalid_tool_calls if call["id"] in kept]
    copy.additional_kwargs = {
        name: value for name, value in message.additional_kwargs.items() if name != "tool_calls"
    }
    return copy
