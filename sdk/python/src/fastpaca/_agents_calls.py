"""Calls without a result.

The runner drops them from a session's history, so the hook puts them back: before the application's
filter, which may have to redact them. Their results are added after the cut.
"""

from __future__ import annotations

from typing import Any

from ._agents_items import History, converts_to_chat, fields_of, key_of, kind_of
from ._preview import has_seq
from ._stand_ins import StepForm


def _calls_of(item: Any) -> list[str]:
    fields = fields_of(item)
    id = fields.get("id" if fields.get("type") == "mcp_approval_request" else "call_id")
    return [id] if id is not None and kind_of(fields) == "reply" else []


def _answer_of(item: Any) -> str | None:
    fields = fields_of(item)
    id = fields.get("call_id", fields.get("approval_request_id"))
    return id if kind_of(fields) == "result" else None


def _result_for(call: Any, id: str, text: str) -> dict[str, Any]:
    kind = fields_of(call)["type"]
    if kind == "mcp_approval_request":
        denial = {"approval_request_id": id, "approve": False, "reason": text}
        return {"type": "mcp_approval_response", **denial}
    result: dict[str, Any] = {"type": f"{kind}_output", "call_id": id, "output": text}
    if kind == "apply_patch_call":
        result["status"] = "failed"
    elif kind == "shell_call":  # its only other outcome has an exit code
        result["output"] = [{"stdout": "", "stderr": text, "outcome": {"type": "timeout"}}]
    return result


def _reply_of(text: str) -> dict[str, Any]:
    """Returns a reply that suits both Responses and Chat Completions in the installed SDK.

    llama-server's Responses rejects a reply without a type. With a type and no id, the SDK converts
    only a list as content in 0.10, and only a string in 0.22. Old SDKs send a fake id to OpenAI.
    """
    plain = {"role": "assistant", "content": text}
    typed = {"type": "message", **plain}
    part = {"type": "output_text", "text": text, "annotations": []}
    output = {**typed, "status": "completed", "content": [part]}
    for reply in typed, output:
        if converts_to_chat(reply):
            return reply
    return plain  # every version converts it


ITEM_STEPS: StepForm[Any] = StepForm(
    calls_of=_calls_of,
    answer_of=_answer_of,
    continues=lambda item, previous: kind_of(item) == kind_of(previous) == "reply",
    result_for=_result_for,
    reply_of=_reply_of,
)


def with_open_steps(window: History, kept: History) -> History:
    """Adds to a window the items of open steps that only `kept` has, and sets its `open`."""
    items = list(window.items)
    marks = _mark_waiting(window)
    gaps = window.record.get("left_out", {})
    ids = {call.get("id") for call in kept.read.get("open_calls", ())} if kept.read else set()
    for item, seq in kept.items if ids or gaps.get("incomplete") else ():
        # A foreign message may have stayed without its call.
        is_open = has_seq(gaps, "incomplete", seq) or not ids.isdisjoint(_calls_of(item))
        if not is_open or kind_of(item) != "reply":
            continue
        if any(at == seq and key_of(other) == key_of(item) for other, at in items):
            continue
        place = next((n for n, (_, at) in enumerate(items) if at > seq), len(items))
        items.insert(place, (item, seq))
        marks.insert(place, True)
    return window._replace(items=items, open=frozenset(n for n, mark in enumerate(marks) if mark))


def _mark_waiting(window: History) -> list[bool]:
    """Marks the calls that wait at the end of a window, and the reasoning before them."""
    answered: set[str | None] = set()
    marks: list[bool] = []
    is_open = False
    for item, _ in reversed(window.items):
        if "role" in item and "call_id" not in item:  # a message, as most items are
            is_open = False
            marks.append(is_open)
            continue
        answered.add(_answer_of(item))
        if item.get("type") != "reasoning":
            is_open = not answered.issuperset(_calls_of(item))
        marks.append(is_open)
    return marks[::-1]


def restore_open_steps(input: list[Any], window: History) -> list[Any]:
    """Returns the runner's input with the window's open steps.

    An input that lacks other items too, as after a handoff's filter, stays as it is.
    """
    if not window.open:
        return input
    keys = [key_of(item) for item in input]
    question = max((n for n, item in enumerate(input) if kind_of(item) == "user"), default=-1)
    restored: list[Any] = []
    start = 0
    for n, (item, seq) in enumerate(window.items):
        if start > question:
            break  # the server gives a call its note only once the conversation has gone on
        key = key_of(item)
        place = next((at for at in range(start, len(keys)) if keys[at] == key), None)
        if n in window.open and place != start:
            restored.append(item)
        elif place is not None:
            # A resumed run may have items that the window has cut since.
            restored.extend(input[start : place + 1])
            start = place + 1
        elif seq != 0:
            return input
    return restored + input[start:]
