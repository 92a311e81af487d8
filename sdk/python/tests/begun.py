"""Shows how the queue of an overloaded client would treat its requests."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from unittest import mock

from fastpaca._held import Attempts
from fastpaca._throttle import Throttle
from fastpaca._work import Work


@contextmanager
def watch_begun(mark: str = "begun") -> Iterator[list[bool]]:
    """Lists for each request whether it is begun work, or has another mark of `Work`."""
    begun: list[bool] = []
    enter = Throttle.enter

    async def spy(
        throttle: Throttle, seconds: float, classify: Callable[[], Work], past: Attempts
    ) -> bool:
        begun.append(getattr(classify(), mark))
        return await enter(throttle, seconds, classify, past)

    with mock.patch.object(Throttle, "enter", spy):
        yield begun
