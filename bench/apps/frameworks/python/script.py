"""What the applications of all frameworks share: the model's script."""

import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

OWNER = {"user": "u7"}

# Handles one question of a chat.
Ask = Callable[[str, str], object]


@dataclass
class Exchange:
    question: str
    outputs: list[str]
    reply: str
    keep: int


@dataclass
class ToolCall:
    id: str
    page: int


@dataclass
class Script:
    """Plays the model and the tool in the current exchange."""

    exchange: Exchange = field(init=False)
    budget: int = 0
    # What the model has received in each call.
    windows: list[Any] = field(default_factory=list)

    def begin(self, exchange: Exchange, budget: int) -> None:
        self.exchange = exchange
        self.budget = budget
        self.windows = []

    def call_model(self, window: Any) -> ToolCall | str:
        """Returns a call of the tool, or else the reply."""
        page = len(self.windows)
        self.windows.append(window)
        if page == len(self.exchange.outputs):
            return self.exchange.reply
        return ToolCall(f"call_{uuid.uuid4().hex}", page)

    def kept_messages(self) -> int:
        """Returns how many messages of earlier exchanges a rival sends."""
        # An exchange has a question, a reply, and a call with its result for each output.
        return self.exchange.keep * (2 + 2 * len(self.exchange.outputs))
