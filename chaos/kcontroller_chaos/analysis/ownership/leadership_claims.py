"""Leadership claims: the periods in which a program reports on stdout that it leads (`program.said` events).

`{"leads": "/my/leader", "epoch": 7}` starts a claim. `{"follows": "/my/leader"}` or the exit of the process ends it,
but a pause does not. A line without `at_ns` was written at some time between two polls of the harness, so only the
period that holds for any such time is certain.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.analysis.intervals import end_us
from kcontroller_chaos.analysis.ownership.znodes import Pattern, lock_of
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import FaultAsked, ProcessExited, ProgramSaid
from pytest_kcontroller.model.text import int_or_none, printable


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


def claims(history: History, pattern: Pattern) -> tuple[Claim, ...]:
    """Returns the claims on matching znodes, by start. A program may name a lock by its directory or a znode in it."""
    last_us = end_us(history)
    active: dict[tuple[int, str], Claim] = {}
    result: list[Claim] = []

    def end(key: tuple[int, str], at_us: int, sure_us: int) -> None:
        if (claim := active.pop(key, None)) is not None:
            claim.to_us, claim.certain_until_us = at_us, max(claim.from_us, sure_us)

    for event in history.of(ProgramSaid, ProcessExited):
        t_us, node = int(event["t_us"]), int(event["node"])
        if t_us > last_us:
            break
        if event["kind"] == ProcessExited.kind:
            for key in [key for key in active if key[0] == node]:
                end(key, t_us, _alive_us(history, event))
            continue
        line = event["said"] if isinstance(event["said"], Mapping) else {}
        if (lock := _matching_lock(line.get("leads", line.get("follows")), pattern)) is None:
            continue
        if (current := active.get((node, lock))) is not None and "leads" in line and current.epoch == _epoch(line):
            continue  # the same claim is repeated
        exact_us = event.get("at_us")
        end((node, lock), _exact_or(exact_us, t_us), _exact_or(exact_us, event["since_us"]))
        if "leads" in line:
            claim = Claim(
                lock=lock,
                node=node,
                epoch=_epoch(line),
                read_us=t_us,
                earliest_us=_exact_or(exact_us, event["since_us"]),
                from_us=_exact_or(exact_us, t_us),
                certain_until_us=last_us,
            )
            active[node, lock] = claim
            result.append(claim)
    return tuple(sorted(result, key=lambda claim: claim.from_us))


def claimed_paths(history: History, but: Pattern) -> set[str]:
    """Returns the claimed znodes, except those that match `but`, which were claimed only after the run's end."""
    paths = (event["said"].get("leads") for event in history.of(ProgramSaid) if isinstance(event["said"], Mapping))
    return {printable(path, 100) for path in paths if isinstance(path, str) and _matching_lock(path, but) is None}


def _exact_or(exact_us: int | None, bound_us: int) -> int:
    return int(bound_us if exact_us is None else exact_us)


def _alive_us(history: History, exited: Event) -> int:
    """Returns when the process was last certainly alive: a fault was requested to end it, or it wrote a line."""
    node, t_us = exited["node"], int(exited["t_us"])
    alive_us = [
        int(event["t_us"]) for event in history.of(FaultAsked) if node in event["nodes"] and event["ends_process"]
    ]
    alive_us += [int(event["since_us"]) for event in history.of(ProgramSaid) if event["node"] == node]
    return max((at_us for at_us in alive_us if at_us <= t_us), default=0)


def ignored_values(history: History, pattern: Pattern) -> list[str]:
    """Describes the first invalid `epoch` and the first invalid `at_ns` in the claims. Such values are ignored."""
    last_us, result = end_us(history), dict[str, str]()
    for event in history.of(ProgramSaid):
        line = event["said"] if isinstance(event["said"], Mapping) else {}
        if int(event["t_us"]) > last_us or _matching_lock(line.get("leads", line.get("follows")), pattern) is None:
            continue
        if line.get("epoch") is not None and _epoch(line) is None:
            result.setdefault("epoch", _format_ignored(event, "epoch", "not an integer"))
        if line.get("at_ns") is not None and event.get("at_us") is None:
            result.setdefault("at_ns", _format_ignored(event, "at_ns", "not a monotonic clock time within this run"))
    return list(result.values())


def _format_ignored(event: Event, field: str, why: str) -> str:
    value = printable(json.dumps(event["said"][field], ensure_ascii=False), 40)
    return f"node {event['node']}'s {field} {value} is {why}, so it is ignored"


def _epoch(line: Mapping[str, Any]) -> int | None:
    return int_or_none(line.get("epoch"))


def _matching_lock(path: object, pattern: Pattern) -> str | None:
    """Returns the lock that a line names, if it matches the pattern."""
    if not isinstance(path, str):
        return None
    return lock_of(path) if pattern.owns(path) or pattern.owns(f"{path}/0000000000") else None
