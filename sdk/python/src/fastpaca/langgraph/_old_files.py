"""Keeps a file of an earlier question from failing every later turn.

After a rejection, the server says which files get a note in their place. Notes are for the model's
input alone, and are never stored.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Any

from langchain_core.messages import BaseMessage

from .._network import run as run_blocking
from .._request import path, request
from ..errors import FastpacaError
from ._failure import describe_failure
from ._file_parts import Part, digest_of, file_parts_in, outline_of, with_notes
from ._run import Run
from ._thinking import without_thinking
from ._thread import Thread

LEFT_OUT = (
    "a model call has failed with the files of earlier questions, so the model gets notes in their"
    " place; the conversation keeps the files: edit the message with the rejected one, or use a"
    " model that can read it"
)
#: The fields in which the classes of models have their name, or their API.
_MODEL_FIELDS = ("model_name", "model", "model_id", "deployment_name", "use_responses_api")


class OldFiles:
    """The files that one model call goes without. `start` and `blame` block."""

    def __init__(
        self,
        thread: Thread,
        run: Run,
        model: object,
        messages: Sequence[BaseMessage],
        question: int,
        is_private: bool,
    ) -> None:
        """`question` is the index of the newest question. The files from there on always stay.

        With `is_private`, the server sees no text of the conversation.
        """
        self._thread = thread
        self._run = run
        self._model = model
        self._messages = messages
        self._question = question
        self._is_private = is_private
        if run.rungs is None:
            run.rungs = (thread.turn_record or {}).get("rungs")
        self._advice: dict[str, Any] = {"leave_out": [], "rungs": run.rungs}

    @cached_property
    def _files(self) -> list[tuple[Part, dict[str, object]]]:
        earlier = enumerate(self._messages[: self._question])
        replied = max((at for at, message in earlier if message.type == "ai"), default=0)
        files: list[tuple[Part, dict[str, object]]] = []
        for at, message in enumerate(self._messages):
            older = "old" if at < replied else "unanswered"
            age = older if at < self._question else "new"
            for part in file_parts_in([message]):
                files.append((part, {"age": age, "digest": digest_of(part)}))
        return files

    def start(self) -> None:
        """Leaves out what the model has rejected in earlier turns."""
        if self._run.rungs:
            self._ask(None)

    def blame(self, error: Exception) -> bool:
        """Reports an error, and returns whether the call should be repeated."""
        return self._ask(describe_failure(error, self._is_private))

    def _ask(self, error: dict[str, object] | None) -> bool:
        has_parts = error and not self._is_private
        call = {
            "model": _name_of(self._model),
            "files": [
                {**file, "part": outline_of(part) if has_parts else None}
                for part, file in self._files
            ],
            "rungs": self._run.rungs,
            "state": self._advice.get("state"),
            "error": error,
        }
        context = self._thread.context._core
        route = path("contexts", context.id, "context", "preview")
        asked = request("POST", route, body={"call": call})
        try:
            advice = run_blocking(context._transport.call(asked, context._timeout, "next"))["next"]
        except FastpacaError:
            return False  # it must not hide the model's own error
        self._advice = advice or self._advice
        return advice is not None

    def messages(self) -> list[Any]:
        """Returns the messages with a note for each file that is left out."""
        replaced = {id(self._files[at][0]) for at in self._advice["leave_out"]}
        last_question = _last_human_in(self._messages)
        served: list[BaseMessage] = []
        follows_note = False
        for at, message in enumerate(self._messages):
            is_old = at < self._question  # the question may have the same object again
            noted = with_notes(message, lambda part: id(part) in replaced) if is_old else message
            follows_note = follows_note or noted is not message
            # Claude's thinking is bound to the files before it.
            served += without_thinking(noted, at > last_question) if follows_note else [noted]
        return served

    def note_success(self) -> None:
        """Reports the choice and keeps it. Only a success shows that the files were the cause."""
        self._run.rungs = self._advice.get("rungs") or []
        count = len(self._advice["leave_out"])
        record = self._thread.turn_record
        if record:
            record.update(files_left_out=count, rungs=self._run.rungs)
        if count > 0:
            self._thread.context._core._transport.warnings.once(LEFT_OUT)


def question_of(state: Sequence[BaseMessage], messages: Sequence[BaseMessage], known: float) -> int:
    """Returns the index of the newest question among the messages for the model.

    `known` is the number of the state's messages from before this run.
    """
    start = _last_human_in(state)
    # A run may begin with a file in one message, and its question in the next.
    while start > known and state[start - 1].type == "human":
        start -= 1
    # By id, because a middleware may have changed the text, or added a message after it.
    ids = {message.id for message in state[start:] if message.id}
    last = _last_human_in(messages)
    return next((at for at, message in enumerate(messages[:last]) if message.id in ids), last)


def _last_human_in(messages: Sequence[BaseMessage]) -> int:
    """Returns 0 if there is none, so that no message counts as earlier."""
    return max((at for at, message in enumerate(messages) if message.type == "human"), default=0)


def _name_of(model: object) -> str:
    inner = getattr(model, "bound", model)
    values = (getattr(inner, field, None) for field in _MODEL_FIELDS)
    return repr([type(inner).__name__, *(one for one in values if isinstance(one, str | bool))])
