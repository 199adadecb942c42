"""Leadership claims: the periods in which a program reports on stdout that it leads (`program.said` events).

`{"leads": "/my/leader", "epoch": 7}` starts a claim. `{"follows": "/my/leader"}` or the exit of the process ends it,
but a pause does not. A line without `at_ns` was written at some time between two polls of the harness, so only the
period that holds for any such time is certain.

A claim that ends with its process lasts until the last poll that found the process running. A process that exits within
2 s of a request to stop, or of releasing the znode itself, was shutting down, and its claim ends with that event.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import end_us
from kcontroller_chaos.analysis.ownership.znodes import CLOSED, DELETED, Pattern, lifetimes, numeric_suffix, parent_of
from kcontroller_chaos.analysis.tolerances import LOG_RESOLUTION_US, SHUTDOWN_US
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.effects import Exit, SessionEnd
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.typed import ProgramSaidLine
from pytest_kcontroller.model.history import ProcessExited, ProgramEnded, ProgramSaid
from pytest_kcontroller.utils.text import int_or_none, printable


@dataclass(slots=True, kw_only=True, eq=False)
class Claim:
    """`node` certainly claims `lock` from `from_us` to `certain_until_us`.

    The claim has ended by `to_us`, which is None if it never ends. `read_us` is when its first line was read, and
    `earliest_us` the earliest time at which it can have been written.
    """

    lock: str
    node: int
    epoch: int | None
    read_us: int
    earliest_us: int
    from_us: int
    certain_until_us: int
    to_us: int | None = None
    path: str = ""
    """The path that the line names: `lock`, or a candidate in it."""
    shutdown_us: int = 0
    """For how long after `certain_until_us` its process certainly went on running while it shut down."""
    repeated_us: int | None = None
    """The earliest time at which the last repetition of the line can have been written."""


class _Locks:
    """Finds the lock that a line names. A program may name its directory, also within a chroot, or a candidate."""

    def __init__(self, history: History, pattern: Pattern) -> None:
        self._pattern = pattern
        self._created = {znode.path for znode in lifetimes(history)}
        matching = [znode for znode in lifetimes(history) if pattern.owns(znode)]
        self._locks = {parent_of(znode.path): znode.lock for znode in matching if znode.semaphore}
        for znode in matching:
            self._locks[znode.lock] = znode.lock
            self._locks[znode.path] = znode.lock
        self._names = dict.fromkeys(self._locks.values())

    def of(self, path: object) -> str | None:
        """Returns the lock that the path names, or None unless there is one that matches the pattern."""
        if not isinstance(path, str):
            return None
        if path in self._locks or path in self._created:
            return self._locks.get(path)
        if self._pattern.matches(path):
            return path

        chrooted = [lock for lock in self._names if lock.endswith(path)]
        if len(chrooted) == 1 and path.startswith("/"):
            return chrooted[0]
        if numeric_suffix(path) is not None and self._pattern.matches(parent_of(path)):
            return parent_of(path)
        return None


def _line(event: ProgramSaidLine | Event) -> Mapping[str, Any]:
    return event["said"] if isinstance(event["said"], Mapping) else {}


def claims(history: History, pattern: Pattern) -> tuple[Claim, ...]:
    """Returns the claims on matching znodes, by start."""
    last_us = end_us(history)
    locks = _Locks(history, pattern)
    active: dict[tuple[int, str], Claim] = {}
    result: list[Claim] = []

    def end(claim: Claim, at_us: int, sure_us: int) -> None:
        claim.to_us = at_us
        claim.certain_until_us = max(claim.from_us, sure_us)
        del active[claim.node, claim.lock]

    spoke_us: dict[int, int] = {}
    for event in history.of(ProgramSaid, ProcessExited):
        t_us = int(event["t_us"])
        node = int(event["node"])
        if t_us > last_us:
            break
        if event["kind"] == ProcessExited.kind:
            for claim in [claim for claim in active.values() if claim.node == node]:
                until_us, alive_us = _claimed_until_us(history, claim, t_us)
                end(claim, t_us, max(spoke_us[node], until_us))
                claim.shutdown_us = max(0, alive_us - claim.certain_until_us)
            continue

        spoke_us[node] = event["since_us"]
        earliest_us, latest_us = _written_between(event)
        line = _line(event)
        lock = locks.of(line.get("leads"))
        given_up = locks.of(line.get("follows"))
        if given_up is not None and given_up != lock and (node, given_up) in active:
            end(active[node, given_up], latest_us, earliest_us)
        if lock is None:
            continue

        if (current := active.get((node, lock))) is not None:
            if current.epoch == _epoch(line):
                current.repeated_us = earliest_us
                continue
            end(current, latest_us, earliest_us)
        active[node, lock] = Claim(
            lock=lock,
            node=node,
            epoch=_epoch(line),
            read_us=t_us,
            earliest_us=earliest_us,
            from_us=latest_us,
            certain_until_us=last_us,
            path=line["leads"],
        )
        result.append(active[node, lock])
    return tuple(sorted(result, key=lambda claim: claim.from_us))


def _written_between(event: ProgramSaidLine | Event) -> tuple[int, int]:
    """Returns the earliest and the latest time at which a line can have been written."""
    exact_us = event.get("at_us")
    if exact_us is not None:
        return exact_us, exact_us
    return int(event["since_us"]), int(event["t_us"])


def _claimed_until_us(history: History, claim: Claim, exited_us: int) -> tuple[int, int]:
    """Returns until when a claim, and its process, certainly lasted if the exit was recorded at `exited_us`."""
    ends = (event for event in history.of(ProgramEnded) if event["node"] == claim.node)
    polls_us = [event.get("alive_us") or 0 for event in ends if claim.read_us <= event["t_us"] <= exited_us]
    alive_us = max(polls_us, default=0) or exited_us - SHUTDOWN_US

    host_time = unstalled(history)
    shutdowns_us = []
    for t_us in _shutdowns_us(history, claim):
        if claim.from_us <= t_us <= exited_us and host_time.free_us(t_us, alive_us) <= SHUTDOWN_US:
            shutdowns_us.append(t_us)
    return min(shutdowns_us, default=alive_us), alive_us


def _shutdowns_us(history: History, claim: Claim) -> Iterator[int]:
    """Yields the times at which the node was requested to exit, or released the lock itself."""
    faults = [fault for fault in attempts(history) if claim.node in fault.nodes]
    for fault in faults:
        if fault.has(Exit) or fault.request.get("ends_process"):
            yield fault.asked_us

    # The harness expires a session by closing it in the node's name.
    expiries = [fault.possible for fault in faults if fault.has(SessionEnd)]
    nodes = nodes_of_sessions(history)
    for znode in lifetimes(history):
        if znode.lock != claim.lock or znode.to_us is None or nodes.get(znode.ended_by) != claim.node:
            continue
        during_expiry = any(start - LOG_RESOLUTION_US <= znode.to_us <= end for start, end in expiries)
        if znode.end == DELETED or (znode.end == CLOSED and not during_expiry):
            yield znode.to_us


def reporters(history: History, pattern: Pattern) -> dict[str, set[int]]:
    """Maps each matching lock to the nodes that printed `leads` or `follows` for it, up to the final check."""
    locks = _Locks(history, pattern)
    last_us = end_us(history)
    result: dict[str, set[int]] = {}
    for event in history.of(ProgramSaid):
        if event["t_us"] > last_us:
            continue
        for key in ("leads", "follows"):
            lock = locks.of(_line(event).get(key))
            if lock is not None:
                result.setdefault(lock, set()).add(event["node"])
    return result


def claimed_paths(history: History, but: Pattern) -> set[str]:
    """Returns the claimed znodes, except those that match `but`, which were claimed only after the run's end."""
    locks = _Locks(history, but)
    paths = (_line(event).get("leads") for event in history.of(ProgramSaid))
    return {printable(path, 100) for path in paths if isinstance(path, str) and locks.of(path) is None}


def ignored_values(history: History, pattern: Pattern) -> list[str]:
    """Describes the first invalid `epoch` and the first invalid `at_ns` in the claims. Such values are ignored."""
    last_us = end_us(history)
    locks = _Locks(history, pattern)
    result: dict[str, str] = {}
    for event in history.of(ProgramSaid):
        line = _line(event)
        if int(event["t_us"]) > last_us or not (locks.of(line.get("leads")) or locks.of(line.get("follows"))):
            continue
        if line.get("epoch") is not None and _epoch(line) is None:
            result.setdefault("epoch", _format_ignored(event, "epoch", "not an integer"))
        if line.get("at_ns") is not None and event.get("at_us") is None:
            result.setdefault("at_ns", _format_ignored(event, "at_ns", "not a monotonic clock time within this run"))
    return list(result.values())


def _format_ignored(event: ProgramSaidLine, field: str, why: str) -> str:
    value = printable(json.dumps(event["said"][field], ensure_ascii=False), 40)
    return f"node {event['node']}'s {field} {value} is {why}, so it is ignored"


def _epoch(line: Mapping[str, Any]) -> int | None:
    return int_or_none(line.get("epoch"))
