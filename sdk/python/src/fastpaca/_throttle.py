"""Limits a client's requests in flight while the store is overloaded.

Backoff alone does not: new calls keep coming, and rejecting all their attempts would take the CPU
that serves the others. A call beyond the limit sleeps until a request that ends passes its place
on.
"""

from __future__ import annotations

import threading
from collections import OrderedDict
from time import monotonic

from ._network import Network, Sleeper

#: After `overloaded`, the limit is CUT of the requests in flight, from MIN_LIMIT to MAX_LIMIT.
#: Hundreds pile up before a node rejects the first, and that many would delay its heartbeats.
CUT, MIN_LIMIT, MAX_LIMIT = 0.75, 16, 32
#: The seconds that the limit lasts after a request was last rejected or held back.
LASTS = 10.0
#: Bounds the calls that wait to be sent.
MAX_HELD_CALLS = 10_000
#: The queue is backlogged while its oldest call has waited longer. The newest then goes first, or
#: else a lasting overload would make every call wait until just before its timeout.
FAIR_WAIT = 2.0
#: The length at which a backlogged queue rejects new calls, though not retries. A burst is served
#: whole, but the excess of a lasting overload would only fill memory.
MAX_BACKLOG = 1_000


class Throttle:
    """The limit of one `Network.owner`: the threads of a process, or the tasks of an event loop."""

    def __init__(self, network: Network) -> None:
        self._network = network
        # Reentrant, because a signal handler or a finalizer may make a call.
        self._lock = threading.RLock()
        self._in_flight = 0
        self._limit = 0.0
        self._until = 0.0
        self._held: OrderedDict[Sleeper, float] = OrderedDict()  # since when; the oldest first

    async def enter(self, seconds: float, is_new: bool = True) -> bool:
        """Waits at most this long for a place, which the caller returns with `leave`."""
        with self._lock:
            limited = monotonic() < self._until or self._held
            if not limited or self._in_flight < self._limit:
                self._in_flight += 1
                return True
            excess = is_new and len(self._held) >= MAX_BACKLOG and self._backlogged()
            if excess or len(self._held) >= MAX_HELD_CALLS:
                return False
            call = self._network.sleeper()
            self._held[call] = monotonic()
        try:
            await call.pause(min(seconds, threading.TIMEOUT_MAX))
        except BaseException:
            if self._end_wait(call):  # cancelled just as it got a place
                self.leave()
            raise
        return self._end_wait(call)

    def _backlogged(self) -> bool:
        oldest = next(iter(self._held.values()))
        return monotonic() - oldest > FAIR_WAIT

    def _end_wait(self, call: Sleeper) -> bool:
        """Takes a call out of the queue, and reports whether it has got a place."""
        with self._lock:
            return self._held.pop(call, None) is None

    def leave(self) -> None:
        """Returns a place, and gives the free ones to held calls."""
        with self._lock:
            self._in_flight -= 1
            while self._held and self._in_flight < self._limit:
                call, _ = self._held.popitem(last=self._backlogged())
                self._in_flight += 1
                self._until = monotonic() + LASTS
                call.wake()

    def note_success(self) -> None:
        with self._lock:
            # One more for each round of requests, as in TCP.
            self._limit += 1 / max(self._limit, MIN_LIMIT)

    def note_overload(self) -> None:
        with self._lock:
            self._limit = min(max(self._in_flight * CUT, MIN_LIMIT), MAX_LIMIT)
            self._until = monotonic() + LASTS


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
