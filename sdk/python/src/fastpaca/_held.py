"""The calls that an overloaded client holds back, and their order."""

from __future__ import annotations

import math
from collections import OrderedDict
from dataclasses import dataclass
from time import monotonic
from typing import NamedTuple

from ._network import Sleeper
from ._work import Work

#: Bounds the calls in each lane.
MAX_HELD_CALLS = 10_000
#: A lane is backlogged while its oldest call has waited longer. The newest then goes first, or
#: else a lasting overload would make every call wait until just before its timeout.
FAIR_WAIT = 2.0
#: Replaces FAIR_WAIT for begun work, because a late reply is better than a lost one.
BEGUN_FAIR_WAIT = 15.0
#: The length at which a backlog of fresh calls rejects new ones. A burst is served whole, but the
#: excess of a lasting overload would only fill memory.
MAX_BACKLOG = 1_000
#: After so many places for begun work, another call gets one, so that a bulk load starves no turn.
BEGUN_RUN = 3
#: Replaces BEGUN_RUN once the client's own replies have waited over URGENT_WAIT. An agent's turn
#: leads to a dozen writes, so the larger share would begin more turns than can finish. Other
#: replies do not count: their backlog may be a bulk load, which fewer turns would not shorten.
URGENT_RUN = 31
URGENT_WAIT = 5.0
#: A client that has held no turn or read for so long only appends. It cannot tell its own replies,
#: and has no turn to starve, so all of them count.
APPENDS_ONLY_AFTER = 30.0
#: After so many places for a backlog of fresh calls, a retry that waited over FAIR_WAIT gets one.
FRESH_RUN = 3


class Attempts(NamedTuple):
    """Sums up the earlier attempts of a call."""

    sent: bool = False
    rejected: bool = False  # with `overloaded`
    size: int = 0  # of the body


@dataclass(eq=False)
class HeldCall:
    work: Work
    number: int
    since: float
    lane: _Lane
    sleeper: Sleeper
    admitted: bool = False


class _Lane(OrderedDict[HeldCall, None]):
    """A set of calls, the oldest first."""

    def oldest(self) -> HeldCall:
        return next(iter(self))

    def has_waited(self, seconds: float) -> bool:
        return bool(self) and monotonic() - self.oldest().since > seconds

    def next_call(self, fair_wait: float) -> HeldCall:
        return next(reversed(self)) if self.has_waited(fair_wait) else self.oldest()


class HeldCalls:
    """The lock of its Throttle protects it."""

    def __init__(self) -> None:
        self._own = _Lane()  # this and the next have begun work
        self._others = _Lane()
        self._fresh = _Lane()
        self._rejected = _Lane()
        self._appends: dict[str, _Lane] = {}  # the plain appends of all lanes, by context
        self._added = 0
        self._run = 0  # places that begun work has got since another call got one
        self._passed = 0  # places that fresh calls have got while a retry was due
        self._read_at = -math.inf  # when the last turn or read was held
        self._other_is_next = False

    def __len__(self) -> int:
        return len(self._own) + len(self._others) + len(self._fresh) + len(self._rejected)

    def add(self, work: Work, past: Attempts, sleeper: Sleeper) -> HeldCall | None:
        """Returns None if too many calls are waiting."""
        if not work.begun and not work.plain:
            self._read_at = monotonic()
        lane = self._fresh
        if work.own:
            lane = self._own
        elif work.begun:
            lane = self._others
        elif past.rejected:
            lane = self._rejected
        elif not past.sent and len(lane) >= MAX_BACKLOG and lane.has_waited(FAIR_WAIT):
            return None
        if len(lane) >= MAX_HELD_CALLS:
            return None
        self._added += 1
        call = HeldCall(work, self._added, monotonic(), lane, sleeper)
        lane[call] = None
        if work.plain:
            self._appends.setdefault(work.context, _Lane())[call] = None
        return call

    def remove(self, call: HeldCall) -> None:
        del call.lane[call]
        if not call.work.plain:
            return
        appends = self._appends[call.work.context]
        del appends[call]
        if not appends:
            del self._appends[call.work.context]

    def take(self, crowded: bool) -> HeldCall:
        """Removes the call that gets the next place. There must be one.

        `crowded` says that the limit is below its usual minimum.
        """
        call = self._choose(crowded)
        # A program may not have awaited the append of its question. That gets the reply's place.
        appends = self._appends.get(call.work.context)
        if appends and appends.oldest().number < call.number:
            call = appends.oldest()
        self.remove(call)
        return call

    def _choose(self, crowded: bool) -> HeldCall:
        begun = len(self._own) + len(self._others)
        if begun == len(self):
            return self._choose_begun()
        longest_run = URGENT_RUN if self._is_urgent() else BEGUN_RUN
        if begun and self._run < longest_run:
            self._run += 1
            return self._choose_begun()
        self._run = 0
        return self._choose_other(crowded)

    def _is_urgent(self) -> bool:
        if self._own.has_waited(URGENT_WAIT):
            return True
        only_appends = monotonic() - self._read_at > APPENDS_ONLY_AFTER
        return only_appends and self._others.has_waited(URGENT_WAIT)

    def _choose_begun(self) -> HeldCall:
        """Alternates between the two lanes, so that a bulk load buries no reply."""
        is_other = not self._own or (self._other_is_next and bool(self._others))
        self._other_is_next = not is_other
        lane = self._others if is_other else self._own
        return lane.next_call(BEGUN_FAIR_WAIT)

    def _choose_other(self, crowded: bool) -> HeldCall:
        # A job's workers never leave the fresh lane empty, and its retries must still finish.
        is_due = self._rejected.has_waited(FAIR_WAIT)
        # A crowded store rejects so many calls that their share would displace fresh ones.
        has_share = self._passed >= FRESH_RUN and not crowded
        may_pass = has_share or not self._fresh.has_waited(FAIR_WAIT)
        if not self._fresh or (is_due and may_pass):
            self._passed = 0
            return self._rejected.oldest()
        if is_due:
            self._passed += 1
        return self._fresh.next_call(FAIR_WAIT)
