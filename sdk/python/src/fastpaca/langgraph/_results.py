"""Finds the tool results that are written once.

LangGraph saves a result as a task's write, and then in a checkpoint. So the write already appends
it to the conversation, and both refer to that message. `get_state` includes the writes of finished
tasks too. If the graph drops the result, so does the next checkpoint.

This is only for agents. The reducer of another graph may redact a result, which browsers must then
not see.
"""

from __future__ import annotations

from collections.abc import Sequence

from langchain_core.messages import ToolMessage

from ._values import Keyed

#: A copy of fewer characters is hardly larger than the records that would refer to them.
LENGTH_MIN = 1024


def are_large_results(value: object) -> bool:
    # The checkpoint would replace a message that gets its id later. The saver cannot assign one,
    # because the reducer does that in another thread.
    if type(value) is not list or not all(isinstance(one, ToolMessage) and one.id for one in value):
        return False
    # Blocks are how tools return files.
    return any(not isinstance(one.content, str) or len(one.content) >= LENGTH_MIN for one in value)


def open_calls(messages: Sequence[Keyed]) -> list[str]:
    """Returns the ids of the calls whose results have to follow these messages."""
    for results, (_, message) in enumerate(reversed(messages)):
        if message.type != "tool":
            return [call["id"] for call in getattr(message, "tool_calls", [])[results:]]
    return []
