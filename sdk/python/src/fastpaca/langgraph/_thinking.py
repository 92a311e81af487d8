"""Removes Claude's stale thinking from LangChain messages, in each shape that they have it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from langchain_core.messages import AIMessage, BaseMessage

from .._thinking import is_stale, is_unknown, must_remove
from ..types import Window
from ._messages import without_blocks

#: The fields of `response_metadata` that name the provider and the model.
_AUTHOR_FIELDS = ("model_provider", "model_name", "model", "model_id")
#: The fields of `additional_kwargs` in which LiteLLM and OpenRouter keep the blocks.
_THINKING_FIELDS = ("thinking_blocks", "reasoning_details")


def without_stale_thinking(
    groups: Sequence[list[BaseMessage]], window: Window
) -> list[list[BaseMessage]]:
    """`groups` has LangChain's messages for each one of the window. They stay unchanged."""
    entries = window["messages"]
    questions = (at for at in reversed(range(len(entries))) if entries[at].get("role") == "user")
    question = next(questions, -1)
    result = []
    for at, (entry, group) in enumerate(zip(entries, groups, strict=True)):
        if any(map(_may_have_thinking, group)) and is_stale(window, entry.get("seq", 0)):
            group = [kept for one in group for kept in without_thinking(one, at > question)]
        result.append(group)
    return result


def _may_have_thinking(message: BaseMessage) -> bool:
    return isinstance(message.content, list) or bool(message.additional_kwargs)


def without_thinking(message: BaseMessage, in_running_turn: bool) -> list[BaseMessage]:
    """Returns no message if it has had nothing else. Claude rejects an empty reply."""
    if not isinstance(message, AIMessage):
        return [message]
    extra = message.additional_kwargs
    blocks = message.content if isinstance(message.content, list) else []
    if not any(map(_is_signed, blocks)) and not any(map(extra.get, _THINKING_FIELDS)):
        return [message]
    author = " ".join(str(message.response_metadata.get(name, "")) for name in _AUTHOR_FIELDS)
    if is_unknown(author) and any(map(_is_claudes_own, blocks)):
        author = "claude"  # the server's format for Claude omits such a block, too
    if not must_remove(author, in_running_turn=in_running_turn):
        return [message]
    reply = without_blocks(message, _is_signed)
    reply.additional_kwargs = {name: extra[name] for name in extra if name not in _THINKING_FIELDS}
    return [reply] if reply.content or reply.tool_calls or reply.invalid_tool_calls else []


def _is_claudes_own(block: object) -> bool:
    return isinstance(block, Mapping) and block.get("type") in ("thinking", "redacted_thinking")


def _is_signed(block: object) -> bool:
    if not isinstance(block, Mapping):
        return False
    kind = block.get("type")
    if kind == "non_standard":  # how LangChain's standard blocks hold redacted thinking
        return _is_signed(block.get("value"))
    if kind not in ("thinking", "reasoning", "reasoning_content"):
        return kind == "redacted_thinking"
    # Anthropic's own block, LangChain's standard block, and that of Bedrock's Converse.
    places = (block, block.get("extras"), block.get("reasoning_content"))
    seals = ("signature", "redacted_content", "redactedContent")
    return any(one.get(seal) for one in places if isinstance(one, Mapping) for seal in seals)
