"""Keeps a file of an earlier question from failing every later turn.

After a rejection, the model gets a note in its place. Notes are for the model's input alone, and
are never stored.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Any, Literal

from langchain_core.messages import BaseMessage

from .._rejected_files import RejectedFiles
from ._file_parts import File, describe, file_parts_in, with_notes
from ._rejection import is_rejection, named_by, of_type_in, speaks_of_files
from ._thinking import without_thinking
from ._thread import Thread

LEFT_OUT = (
    "a model call has failed with the files of earlier questions, so the model gets notes in their"
    " place; the conversation keeps the files: edit the message with the rejected one, or use a"
    " model that can read it"
)
#: Remembered among the digests after one call that has needed notes for no stated reason.
_SUSPECTED = "suspected"
#: The fields in which the classes of models have their name, or their API.
_MODEL_FIELDS = ("model_name", "model", "model_id", "deployment_name", "use_responses_api")


class OldFiles:
    """Chooses the files that one model call goes without."""

    def __init__(
        self, thread: Thread, model: object, messages: Sequence[BaseMessage], question: int
    ) -> None:
        """`question` is the index of the newest question. The files from there on always stay."""
        self._thread = thread
        self._messages = messages
        self._question = question
        self._rejected = RejectedFiles(thread.context._core, _name_of(model))
        self._remembered = set(self._rejected.get())
        #: The digests of those files.
        self._left_out = self._remembered - {_SUSPECTED}
        #: The digests that no error has given a reason for. One such error may be a passing fault.
        self._doubtful: set[str] = set()
        # If the user has attached a file again, this call tests it.
        if self._left_out:
            self._left_out -= {file.digest for file in self._current}
        #: Each failure gets one repeat. The second is for an error that has named only some of
        #: the bad files.
        self._repeat: Literal["none", "without named", "without all"] = "none"

    @cached_property
    def _current(self) -> list[File]:
        return [describe(part) for part in file_parts_in(self._messages[self._question :])]

    @cached_property
    def _old(self) -> list[File]:
        current = {file.digest for file in self._current}
        earlier = map(describe, file_parts_in(self._messages[: self._question]))
        return [file for file in earlier if file.digest not in current]

    def _replaced(self) -> list[File]:
        if not self._left_out:
            return []  # without the cost of the digests
        return [file for file in self._old if file.digest in self._left_out]

    def messages(self) -> list[Any]:
        """Returns the messages with a note for each file that is left out."""
        replaced = {id(file.part) for file in self._replaced()}
        last_question = _last_human_in(self._messages)
        served: list[BaseMessage] = []
        follows_note = False
        for at, message in enumerate(self._messages):
            noted = with_notes(message, lambda part: id(part) in replaced)
            follows_note = follows_note or noted is not message
            # Claude's thinking is bound to the files before it.
            served += without_thinking(noted, at > last_question) if follows_note else [noted]
        return served

    def blame(self, error: Exception) -> bool:
        """Leaves out the files that may have caused an error. False says that no repeat helps."""
        if self._repeat == "without all" or not is_rejection(error):
            return False
        old = [file for file in self._old if file.digest not in self._left_out]
        named = named_by(error, old + self._current)
        named_old = [file for file in named if file in old]
        blames_question = named and not named_old
        if not old or blames_question:
            return False

        suspects = named_old or of_type_in(error, old)
        keeps_others = self._repeat == "none" and suspects
        self._left_out.update(file.digest for file in (suspects if keeps_others else old))
        is_confirmed = keeps_others or _SUSPECTED in self._remembered or speaks_of_files(error)
        if not is_confirmed:
            self._doubtful = {file.digest for file in old}
        self._repeat = "without named" if keeps_others else "without all"
        return True

    def note_success(self) -> None:
        """Reports the choice and keeps it. Only a success shows that the files were the cause."""
        kept = self._left_out - self._doubtful
        if self._doubtful:
            kept.add(_SUSPECTED)
        if kept != self._remembered:
            self._rejected.set(kept)
        count = len(self._replaced())
        if count == 0:
            return
        record = self._thread.turn_record
        if record:
            record["files_left_out"] = count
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
