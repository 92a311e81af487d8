"""Which node of a cluster to call first, and whether a silent one still lives."""

from __future__ import annotations

import time
from dataclasses import dataclass

import httpx

from ._address import Address
from ._pool import Pool

#: Allows for a new TLS connection to another continent.
PROBE_TIMEOUT = 1.5
#: Bounds the lists of addresses that a process remembers. Clients of others share nothing.
LISTS_MAX = 1024


@dataclass
class Preferred:
    """The index of the address that calls try first: the last one that responded."""

    index: int = 0


_preferred: dict[tuple[Address, ...], Preferred] = {}


def preferred_of(nodes: list[Address]) -> Preferred:
    """Adapters create a client per request, which must not start at a dead address again."""
    if len(nodes) > 1 and len(_preferred) < LISTS_MAX:
        return _preferred.setdefault(tuple(nodes), Preferred())
    return _preferred.get(tuple(nodes), Preferred())


class Probes:
    """The probes of one client. Calls that wait for the same node share their results."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._results: dict[Address, tuple[bool, float]] = {}  # and when each expires

    async def check(self, node: Address) -> None:
        """Raises TimeoutError unless the node sends some HTTP response."""
        alive, expires = self._results.get(node, (True, 0.0))
        if time.monotonic() >= expires:
            # Other calls keep waiting meanwhile, and get the result at their next check.
            self._results[node] = (True, time.monotonic() + PROBE_TIMEOUT)
            alive = await self._responds(node)
            self._results[node] = (alive, time.monotonic() + PROBE_TIMEOUT)
        if not alive:
            raise TimeoutError("it does not respond")

    async def _responds(self, node: Address) -> bool:
        timeout = httpx.Timeout(PROBE_TIMEOUT).as_dict()
        request = httpx.Request("GET", f"{node}/health/live", extensions={"timeout": timeout})
        connection = self._pool.take(node).connection
        try:
            await connection.send(request)
        except (httpx.HTTPError, OSError):
            return False
        finally:
            await connection.close()
        return True
