"""Converts wall-clock timestamps, such as ZooKeeper's, to the monotonic run time that all other events use.

The harness polls both clocks and records `clock.stepped` when their offset changes. Between two steps the offset is
constant. Transactions are ordered by zxid alone; their times serve only for display and durations.

ZooKeeper stamps a transaction when the leader proposes it. If the commit comes much later, the harness records
`zk.commit-delayed`, and the transaction gets the time of the last poll before its commit. No client saw it earlier.
"""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.lines import read_lines
from pytest_kcontroller.model.history import ClockStepped, ZkCommitDelayed
from pytest_kcontroller.runtime.real import RunStart


@dataclass(slots=True)
class _Span:
    """A period in which the wall clock is `ahead_us` ahead of the run's clock.

    It began after `since_us` and `after_zxid`, and had ended by `until_us` and `until_zxid`.
    """

    ahead_us: int = 0
    since_us: float = -math.inf
    after_zxid: float = -math.inf
    until_us: float = math.inf
    until_zxid: float = math.inf


class WallClockConverter:
    def __init__(self, start: RunStart, steps: Iterable[Mapping[str, Any]] = ()) -> None:
        """`steps` are the `clock.stepped` events, in order."""
        self._start_us = start.wall_ns // 1000
        self._spans = [_Span()]
        self._last_us = -math.inf
        for step in steps:
            self.begin_step(step["step_us"], since_us=step["since_us"], after_zxid=step["after_zxid"])
            self.end_step(until_us=step["until_us"], until_zxid=step["until_zxid"])

    def begin_step(self, step_us: int, *, since_us: int, after_zxid: int) -> None:
        """Starts a new period. At the poll before the step, at `since_us`, the latest transaction was `after_zxid`."""
        self._spans.append(_Span(self._spans[-1].ahead_us + step_us, since_us, after_zxid))

    def end_step(self, *, until_us: int, until_zxid: int) -> None:
        """Ends the previous period: every transaction stamped in it is now in the log, which has reached `until_zxid`."""
        self._spans[-2].until_us = until_us
        self._spans[-2].until_zxid = until_zxid

    def advance_to(self, at_us: int) -> None:
        """Makes `at_us` the earliest time of all further transactions."""
        self._last_us = max(self._last_us, at_us)

    def of_txn(self, zxid: int, time_ms: int, *, seen_us: float = math.inf) -> int:
        """Returns the run time of a transaction that was in the log by `seen_us`. Call it in zxid order; times never
        decrease.

        Near a step, several offsets are possible. The method picks the one that puts the transaction between the polls
        before and after it appeared, or closest to them. The error is at most the interval between those polls.
        """
        spans = [span for span in self._spans if span.after_zxid < zxid <= span.until_zxid]
        since_us, until_us = spans[-1].since_us, min(spans[0].until_us, seen_us)
        readings = [time_ms * 1000 - self._start_us - span.ahead_us for span in reversed(spans)]
        inside = [min(max(reading, since_us), until_us) for reading in readings]
        _, at_us = min(zip(readings, inside, strict=True), key=lambda candidate: abs(candidate[0] - candidate[1]))
        self._last_us = max(self._last_us, at_us)
        return int(self._last_us)

    def of_log(self, time_ms: int) -> list[int]:
        """Returns every run time that a log timestamp may mean. A clock that was set back shows the same time twice."""
        read_us = time_ms * 1000 - self._start_us
        return [
            read_us - span.ahead_us
            for span in self._spans
            if span.since_us <= read_us + 1000 - span.ahead_us and read_us - span.ahead_us <= span.until_us
        ]


def read_clock_steps(history: Path) -> list[Mapping[str, Any]]:
    """Returns the `clock.stepped` events recorded so far."""
    return _read_engine_events(history, ClockStepped.kind)


def read_commit_delays(history: Path) -> dict[int, int]:
    """Returns the run time of each delayed commit that was recorded so far, by zxid."""
    return {event["zxid"]: event["pending_us"] for event in _read_engine_events(history, ZkCommitDelayed.kind)}


def _read_engine_events(history: Path, kind: str) -> list[Mapping[str, Any]]:
    """Skips invalid lines, which `read_history` reports."""
    path = history / "engine.jsonl"
    events = read_lines(path).events if path.exists() and kind.encode() in path.read_bytes() else []
    return [event for event in events if event["kind"] == kind]
