"""Limits a client's requests in flight while the store is overloaded.

Backoff alone does not: new calls keep coming, and rejecting all their attempts would take the CPU
that serves the others. A call beyond the limit sleeps until a request that ends passes its place
on.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from time import monotonic

from ._held import Attempts, HeldCall, HeldCalls
from ._network import Network
from ._work import Work

#: After `overloaded`, the limit is CUT of the requests in flight, from MIN_LIMIT to MAX_LIMIT.
#: Hundreds pile up before a node rejects the first, and that many would delay its heartbeats.
CUT, MIN_LIMIT, MAX_LIMIT = 0.75, 16, 32
#: The limits of many clients add up. So CROWDED_LIMIT replaces MIN_LIMIT while calls wait, and the
#: store rejects CROWDED_SHARE of the recent calls. That is more than the share of one leader in
#: three. Only a call's first rejection counts: one that never fits must not slow down the rest.
CROWDED_LIMIT, CROWDED_SHARE = 2, 0.4
#: Suffices for CROWDED_TIME after that, because lower limits reduce the rejections. The limit then
#: rises again, which costs a store that is still crowded some of its throughput.
STILL_CROWDED_SHARE, CROWDED_TIME = 0.15, 30.0
#: The span of the moving average that measures the share.
RECENT_CALLS = 32
#: A rejected body of this size does not count, or else a few slow uploads would hold all places.
LARGE_BODY = 128 * 1024
#: The seconds that the limit lasts after a request was last rejected or held back, and that it may
#: stay below MIN_LIMIT after a rejection.
LASTS = 10.0

_NO_ATTEMPTS = Attempts()


class Throttle:
    """The limit of one `Network.owner`: the threads of a process, or the tasks of an event loop."""

    def __init__(self, network: Network) -> None:
        self._network = network
        # Reentrant, because a signal handler or a finalizer may make a call.
        self._lock = threading.RLock()
        self._in_flight = 0
        self._limit = 0.0
        self._until = 0.0
        self._calm_at = 0.0  # LASTS after the last rejection
        self._rejected_share = 0.0  # of the recent calls
        self._crowded_until = 0.0  # the end of STILL_CROWDED_SHARE
        self._held = HeldCalls()

    async def enter(
        self, seconds: float, classify: Callable[[], Work] = Work, past: Attempts = _NO_ATTEMPTS
    ) -> bool:
        """Waits at most this long for a place, which the caller returns with `leave`.

        `classify` runs only if the call has to wait.
        """
        with self._lock:
            is_full = not self._has_place() and monotonic() < self._until
            if not is_full and not self._held:
                self._in_flight += 1
                return True
        work = classify()
        with self._lock:
            call = self._held.add(work, past, self._network.sleeper())
        if call is None:
            return False
        try:
            await self._wait(call, seconds)
        except BaseException:
            if self._end_wait(call):  # cancelled just as it got a place
                self.leave()
            raise
        return self._end_wait(call)

    def _has_place(self) -> bool:
        """Rounds the limit down, or else a cut could never get from 3 requests to 2."""
        return self._in_flight + 1 <= self._limit

    async def _wait(self, call: HeldCall, seconds: float) -> None:
        while seconds > 0 and not call.admitted:
            with self._lock:
                self._admit_held_calls()
                until_calm = self._calm_at - monotonic()
            # The limit has to recover even if no request ends.
            pause = min(seconds, until_calm if until_calm > 0 else LASTS)
            await call.sleeper.pause(pause)
            seconds -= pause

    def _end_wait(self, call: HeldCall) -> bool:
        """Takes a call out of the queue, and reports whether it has got a place."""
        with self._lock:
            if not call.admitted:
                self._held.remove(call)
            return call.admitted

    def leave(self) -> None:
        """Returns a place, and gives the free ones to held calls."""
        with self._lock:
            self._in_flight -= 1
            self._admit_held_calls()

    def _admit_held_calls(self) -> None:
        self._recover_limit()
        while self._held and self._has_place():
            call = self._held.take(crowded=self._limit < MIN_LIMIT)
            call.admitted = True
            self._in_flight += 1
            self._until = monotonic() + LASTS
            call.sleeper.wake()

    def _recover_limit(self) -> None:
        if monotonic() >= self._calm_at:
            self._limit = max(self._limit, MIN_LIMIT)
            self._rejected_share = 0.0
            self._crowded_until = 0.0

    def note_success(self, past: Attempts = _NO_ATTEMPTS) -> None:
        with self._lock:
            # One more for each round of requests, as in TCP.
            self._limit += 1 / max(self._limit, MIN_LIMIT)
            if not past.rejected:
                self._rejected_share -= self._rejected_share / RECENT_CALLS

    def note_overload(self, past: Attempts = _NO_ATTEMPTS) -> None:
        with self._lock:
            self._recover_limit()
            lowest = min(self._limit, MIN_LIMIT)
            if not past.rejected and past.size < LARGE_BODY:
                is_crowded = self._count_rejection()
                if is_crowded and self._held:
                    lowest = CROWDED_LIMIT
            self._limit = min(max(self._in_flight * CUT, lowest), MAX_LIMIT)
            self._calm_at = monotonic() + LASTS
            self._until = self._calm_at

    def _count_rejection(self) -> bool:
        """Reports whether the store is crowded."""
        self._rejected_share += (1 - self._rejected_share) / RECENT_CALLS
        if self._rejected_share >= CROWDED_SHARE:
            self._crowded_until = monotonic() + CROWDED_TIME
        return self._rejected_share >= STILL_CROWDED_SHARE and monotonic() < self._crowded_until


class Throttles:
    """Has a Throttle for each owner. A fork must not inherit a lock, or calls that never end."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._by_owner: dict[object, Throttle] = {}

    def current(self) -> Throttle:
        owner = self._network.owner()
        throttle = self._by_owner.get(owner)
        if throttle is not None:
            return throttle
        for other in self._by_owner.copy():
            if other != owner and not self._network.lives(other):
                self._by_owner.pop(other, None)
        return self._by_owner.setdefault(owner, Throttle(self._network))
