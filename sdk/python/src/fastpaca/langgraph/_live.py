"""Plans the edits that make the live view equal to the messages channel."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple

from ..types import Message
from ._messages import is_own
from ._records import ROLE
from ._values import Keyed

#: Each deletion or replacement is a request. Past this number, one rewrite takes their place.
EDITS_MAX = 32


class Entry(NamedTuple):
    """An entry of the live view. A record is there only if its writer failed or is still busy."""

    seq: int
    id: object
    kind: Literal["own", "record", "foreign"]


def entry_of(stored: Message) -> Entry:
    if stored.get("role") == ROLE:
        return Entry(stored["seq"], stored.get("id"), "record")
    return Entry(stored["seq"], stored.get("id"), "own" if is_own(stored) else "foreign")


class Plan(NamedTuple):
    """Edits in the order in which they are applied."""

    #: An entry and its replacement, or None to delete it.
    edits: list[tuple[Entry, Keyed | None]]
    #: The entry to remove together with all after it.
    rewrite_from: Entry | None
    append: Sequence[Keyed]


def plan(live: Sequence[Entry], keys: Mapping[int, bytes], wanted: Sequence[Keyed]) -> Plan:
    """Returns the edits. `keys` has the keys of live messages by seq, as far as they are known.

    The server cannot insert, so a message in a new place moves all later ones to the end.
    """
    edits: list[tuple[Entry, Keyed | None]] = []
    ids: Counter[object] | None = None
    matched = 0  # wanted messages that have their entry
    matched_at_first_edit = 0
    for entry in live:
        if entry.kind == "foreign":
            continue
        following = wanted[matched] if entry.kind == "own" and matched < len(wanted) else None
        if following is not None and keys.get(entry.seq) == following.key:
            matched += 1
            continue
        if not edits:
            matched_at_first_edit = matched
        if following is not None and entry.id is not None and entry.id == following.message.id:
            ids = ids or Counter[object](one.id for one in live if isinstance(one.id, str))
            if ids[entry.id] == 1:  # the server replaces by id
                edits.append((entry, following))
                matched += 1
                continue
        edits.append((entry, None))
    # Deletions of the newest entries alone, as after a fork, are also a single rewrite.
    only_the_end = (
        bool(edits) and matched == matched_at_first_edit and edits[0][0] == live[-len(edits)]
    )
    if len(edits) > EDITS_MAX or only_the_end:
        return Plan([], edits[0][0], wanted[matched_at_first_edit:])
    return Plan(edits, None, wanted[matched:])
