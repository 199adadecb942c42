"""The ZooKeeper sessions of the nodes: which of them a node has left, and which may be about to expire."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise

from kcontroller_chaos.analysis.health.programs import disconnected_since_us
from kcontroller_chaos.analysis.intervals import Stretches, end_us
from kcontroller_chaos.analysis.ownership.znodes import EXPIRED, Lifetime, abandoned_sessions, txns
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.transactions import WIPE
from pytest_kcontroller.model.history import SessionGranted


@dataclass(slots=True, kw_only=True)
class Session:
    """A session that ZooKeeper granted to a node. `to_us` is None if it still exists at the final check."""

    id: str
    node: int
    timeout_us: int
    from_us: int
    used_us: int = 0
    """When the node last connected with it or wrote in it."""
    to_us: int | None = None


@lru_cache(maxsize=1)  # every lock of a run reads the same history
def sessions(history: History) -> Mapping[str, Session]:
    """Returns the sessions by id, up to the final check."""
    result: dict[str, Session] = {}
    last_us = end_us(history)
    for grant in history.of(SessionGranted):
        if grant["t_us"] > last_us:
            break
        new = Session(
            id=grant["session"], node=grant["node"], timeout_us=grant["timeout_ms"] * 1000, from_us=grant["t_us"]
        )
        result.setdefault(new.id, new).used_us = grant["t_us"]

    for txn in txns(history):
        if txn["type"] == WIPE:
            for session in result.values():
                if session.to_us is None and session.from_us < txn["t_us"]:
                    session.to_us = txn["t_us"]
        elif txn["session"] in result:
            session = result[txn["session"]]
            if txn["type"] == "close-session":
                session.to_us = txn["t_us"]
            else:
                session.used_us = max(session.used_us, txn["t_us"])
    return result


def sessions_at(history: History, node: int, t_us: int) -> list[Session]:
    own = [session for session in sessions(history).values() if session.node == node]
    return [session for session in own if session.from_us <= t_us <= (session.to_us or t_us)]


def expiring_sessions(history: History, *, possibly: bool) -> set[str]:
    """Returns the sessions that exist at the end, although their process has exited or their connection is lost.

    `possibly` is as in `disconnected_since_us`.
    """
    abandoned = abandoned_sessions(history)
    result: set[str] = set()
    for session in sessions(history).values():
        if session.to_us is not None:
            continue
        disconnected_us = disconnected_since_us(history, session.node, session.id, possibly=possibly)
        if session.id in abandoned or disconnected_us is not None:
            result.add(session.id)
    return result


def left_sessions(history: History, candidates: Sequence[Lifetime], able: Stretches) -> dict[str, int]:
    """Maps each session that a node has left to the time at which the node queued again in a new one.

    `candidates` are the node's znodes in one lock, in order of creation, and `able` is when it could work. The result
    is empty if the node ever queues in several sessions at once, because a new one can then replace any of them.
    """
    result: dict[str, int] = {}
    for old, new in pairwise(candidates):
        if old.session == new.session:
            continue
        if not _replaces(history, old, new, able):
            return {}
        result[old.session] = new.from_us
    return result


def _replaces(history: History, old: Lifetime, new: Lifetime, able: Stretches) -> bool:
    """Whether the session of the candidate `new` took the place of the session of `old`."""
    old_session = sessions(history).get(old.session)
    new_session = sessions(history).get(new.session)
    if old_session is None or new_session is None:
        return False
    if new_session.from_us < old.from_us or old_session.used_us > new.from_us:
        return False

    old_until_us = old.to_us or end_us(history)
    if old_until_us <= new_session.from_us:
        return True
    if able.free_us(new.from_us, old_until_us) > AFTERMATH_TIMEOUTS * old_session.timeout_us:
        return False  # the node has kept the old session alive
    if _is_interrupted(able, old.from_us, new_session.from_us):
        return True
    # Without a fault, a session expires only if its client has dropped it.
    slowed = able.delay_us(new.from_us, old_until_us) > 0
    return old.end == EXPIRED and not slowed and not _is_interrupted(able, new_session.from_us, old_until_us)


def _is_interrupted(able: Stretches, from_us: int, to_us: int) -> bool:
    """Whether a fault or an exit stopped the node at some time in this period."""
    return any(block.start_us <= to_us and from_us < block.end_us for block in able.blocks)
