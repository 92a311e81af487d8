"""Says which signed thinking an adapter removes from a window.

Claude binds its thinking to the messages before it, and rejects it after a cut, a summary or an
edit. The server names those messages. Other models sign their reasoning too, often in the same
shape, and need it back in a tool loop.
"""

from __future__ import annotations

import re

from .types import Window

#: Providers and models that sign as Claude does, or that serve its API.
_OTHER_MAKERS = re.compile(r"google|gemini|gemma|deepseek|kimi|minimax|glm|qwen|gpt|grok|nova")
#: Claude 3 and 4 do not bind their thinking, and may reject a tool loop that begins without it.
_UNBOUND = re.compile(r"claude-([a-z]+-)?[34]\b")


def is_stale(window: Window, seq: int) -> bool:
    """Reports whether the server has named a message. One without a seq has 0."""
    return any(first <= seq <= last for first, last in window.get("stale_thinking", ()))


def is_unknown(author: str) -> bool:
    """Reports whether the names of a provider and a model say nothing of the model's maker."""
    return "claude" not in author.lower() and not _OTHER_MAKERS.search(author.lower())


def must_remove(author: str, *, in_running_turn: bool) -> bool:
    """Reports whether stale thinking has to go. `author` has the names of its provider and model.

    An alias or a profile of Bedrock may hide any Claude, so an unknown author keeps only the
    thinking that Claude 4 needs.
    """
    author = author.lower()
    if "claude" not in author:
        return not in_running_turn and not _OTHER_MAKERS.search(author)
    return not (in_running_turn and _UNBOUND.search(author))
