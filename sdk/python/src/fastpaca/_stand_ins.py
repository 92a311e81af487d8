"""The notes that stand for a missing result or reply.

They are for the model's input alone, and are never stored.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from .types import Message, Window

M = TypeVar("M")

_REPLY_OMITTED = "(Earlier reply omitted.)"


@dataclass
class StepForm(Generic[M]):
    """How a framework's messages make up tool steps."""

    calls_of: Callable[[M], Iterable[str]]
    #: Returns the id of the call if the message is a result.
    answer_of: Callable[[M], str | None]
    #: Reports whether a message that is no result is in the step of the one before it.
    continues: Callable[[M, M], bool]
    #: Takes the message with the call, the id of that, and the text.
    result_for: Callable[[M, str, str], M]
    reply_of: Callable[[str], M]


def with_stand_ins(groups: Iterable[list[M]], window: Window, form: StepForm[M]) -> list[M]:
    """Returns the messages of a window without a format, with the notes that a format would have.

    `groups` has the framework's messages for each message of the window.
    """
    questions = set(window.get("omitted_replies", ()))
    messages: list[M] = []
    for stored, group in zip(window["messages"], groups, strict=True):
        messages.extend(group)
        if group and stored.get("seq") in questions:
            messages.append(form.reply_of(_REPLY_OMITTED))
    return _with_results(messages, window, form)


def _with_results(messages: list[M], window: Window, form: StepForm[M]) -> list[M]:
    """Adds a result for each open call of the messages' window, at the end of its step."""
    texts = {call.get("id", ""): call["result"] for call in window.get("open_calls", ())}
    if not texts:
        return messages
    served: list[M] = []
    # The callers in the current step, by id. Some models use the same ids in every step.
    waiting: dict[str, M] = {}
    answered: set[str] = set()

    def end_step() -> None:
        served.extend(form.result_for(caller, id, texts[id]) for id, caller in waiting.items())
        answered.update(waiting)
        waiting.clear()

    for message in messages:
        answer = form.answer_of(message)
        if answer is not None:
            waiting.pop(answer, None)
            # The server has added its own result to a foreign step that it has converted.
            if answer not in answered:
                served.append(message)
            continue
        if waiting and not form.continues(message, served[-1]):
            end_step()
        for id in form.calls_of(message):
            if id in texts:
                waiting[id] = message
            answered.discard(id)
        served.append(message)
    end_step()
    return served


def without_omitted_replies(window: Mapping[str, Any]) -> list[tuple[Message, int]]:
    """Returns the messages of a window in a format with their seqs, but no note for a cut reply.

    Such a note has the seq of its question. The application may store a history that it has read.
    """
    messages = window["messages"]
    seqs = window["seqs"]
    kept: list[tuple[Message, int]] = []
    for message, seq in zip(messages, seqs, strict=True):
        shares_seq = bool(kept) and kept[-1][1] == seq
        if not (shares_seq and _is_note(message)):
            kept.append((message, seq))
    return kept


def _is_note(message: Message) -> bool:
    content = message.get("content")
    text = content[0].get("text") if content and isinstance(content, list) else content
    return message.get("role") == "assistant" and text == _REPLY_OMITTED
