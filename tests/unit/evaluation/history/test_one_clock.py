"""Transactions get times on the run's clock, however often the wall clock that stamped them is stepped."""

import json
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from kcontroller_chaos.history.clocks import read_clock_steps
from kcontroller_chaos.history.read import import_txn_log, read_history
from kcontroller_chaos.history.tailing import MIN_DELAY_US, MIN_STEP_US, POLL_INTERVAL_US, SETTLE_US, TxnLogFollower
from pytest_kcontroller.model.history import HistoryEvent, encoded, line_of
from pytest_kcontroller.runtime.real import RunStart
from tests.tools.zookeeper_log import LogWriter

START = RunStart(1_700_000_000_000_000_000, 0)
TOLERANCE_US = 1_000 + MIN_STEP_US
"""The error allowed for millisecond timestamps and for steps too small to be recorded."""


@dataclass
class Machine:
    """A run clock, and a wall clock that jumps at each (run time, amount) in `steps`, both in microseconds."""

    steps: list[tuple[int, int]]
    now: int = 0
    recorded: list[dict[str, Any]] = field(default_factory=list)

    def now_us(self) -> int:
        return self.now

    def wall_ahead_us(self) -> int | None:
        return self.ahead_us(self.now)

    def ahead_us(self, at_us: int) -> int:
        return sum(step_us for stepped_us, step_us in self.steps if stepped_us <= at_us)

    def stamp_ms(self, at_us: int) -> int:
        return (START.wall_ns // 1000 + at_us + self.ahead_us(at_us)) // 1000

    def record(self, event: HistoryEvent, /) -> None:
        self.recorded.append(line_of(event, "engine", len(self.recorded), self.now))

    async def sleep_us(self, duration_us: int) -> None:
        self.now += duration_us


SECONDS = 2
moments = st.integers(min_value=0, max_value=SECONDS * 1_000_000)
amounts = st.integers(min_value=-3_600_000_000, max_value=3_600_000_000) | st.integers(
    min_value=-90_000, max_value=90_000
)


def all_detectable(steps: list[tuple[int, int]]) -> bool:
    """Whether no step is undone before the next poll."""
    by_poll: dict[int, list[int]] = {}
    for at_us, by_us in steps:
        by_poll.setdefault(-(-at_us // POLL_INTERVAL_US), []).append(by_us)
    return all(len(sizes) == 1 or abs(sum(sizes)) > 2 * MIN_STEP_US for sizes in by_poll.values())


steps = st.lists(st.tuples(moments, amounts), max_size=4).map(sorted).filter(all_detectable)
stamps = st.lists(moments, min_size=1, max_size=12).map(sorted)


@pytest.mark.slow
@given(steps=steps, stamps=stamps, late_us=st.integers(min_value=0, max_value=SETTLE_US - 1))
@example(steps=[(1_000_000, -1_000_000)], stamps=[999_000, 1_001_000, 1_500_000, 1_999_500], late_us=2_000)
@example(steps=[(1_000_000, 1_000_000)], stamps=[999_000, 1_001_000, 1_500_000, 1_999_500], late_us=40_000)
@example(steps=[(1_000_000, -50_000), (1_030_000, 3_600_000_000)], stamps=[999_000, 1_015_000, 1_040_000], late_us=0)
def test_times_follow_zxid_order_within_error_bound(steps, stamps, late_us):
    """Transactions 1, 2, ... happen at the times `stamps`, and each reaches the log `late_us` later."""
    machine = Machine(steps)
    with tempfile.TemporaryDirectory() as directory:
        run = Path(directory)
        writer = LogWriter(run / "zookeeper")
        log = TxnLogFollower(START, machine, machine.record)
        log.open([run / "zookeeper"])
        pending = list(enumerate(stamps, start=1))
        while pending or machine.now < (SECONDS + 1) * 1_000_000:
            while pending and pending[0][1] + late_us <= machine.now:
                zxid, at_us = pending.pop(0)
                writer.append(zxid, machine.stamp_ms(at_us))
            log.poll()
            machine.now += POLL_INTERVAL_US
        log.record_step()
        (run / "history").mkdir()
        (run / "history" / "engine.jsonl").write_text("".join(map(encoded, machine.recorded)), encoding="utf-8")
        import_txn_log(run, START)
        imported = read_history(run / "history").txns
        recorded = read_clock_steps(run / "history")
    assert [event["zxid"] for event in imported] == list(range(1, len(stamps) + 1))
    for found in (imported, log.events):
        times = [event["t_us"] for event in found]
        assert times == sorted(times)
        for at_us, converted_us in zip(stamps, times, strict=True):
            around = [step for step in recorded if step["since_us"] - late_us <= at_us <= step["until_us"]]
            apart_us = max((step["until_us"] - step["since_us"] for step in around), default=0)
            assert abs(converted_us - at_us) <= TOLERANCE_US + len(around) * (apart_us + late_us)
    assert abs(sum(step["step_us"] for step in recorded) - sum(by_us for _, by_us in steps)) <= MIN_STEP_US
    assert all(0 <= step["since_us"] < step["until_us"] for step in recorded)


def test_ignores_half_written_clock_step(tmp_path):
    line = {"kind": "clock.stepped", "step_us": 1, "since_us": 1, "until_us": 2, "after_zxid": 1, "until_zxid": 1}
    line |= {"writer": "engine", "seq": 0, "t_us": 2}
    other = {"kind": "test.action", "arguments": "clock.stepped"}
    text = f"{json.dumps(line)}\n{json.dumps(other)}\n{json.dumps(line)[:-9]}"
    (tmp_path / "engine.jsonl").write_text(text)
    assert read_clock_steps(tmp_path) == [line]


class FollowedEnsemble:
    """The logs of a leader, a follower and a server that is down."""

    def __init__(self, run: Path) -> None:
        directories = [run / "zookeeper" / f"server-{number}" for number in (1, 2, 3)]
        self.leader, self.follower, _ = map(LogWriter, directories)
        self.machine = Machine([])
        self._run = run
        self._log = TxnLogFollower(START, self.machine, self.machine.record)
        self._log.open(directories)

    def poll_at(self, at_us: int) -> None:
        self.machine.now = at_us
        self._log.poll()

    def times(self) -> list[int]:
        """Returns the run times of the transactions, and checks that the stored history agrees with the live one."""
        history = self._run / "history"
        history.mkdir()
        (history / "engine.jsonl").write_text("".join(map(encoded, self.machine.recorded)), encoding="utf-8")
        import_txn_log(self._run, START)
        assert list(read_history(history).txns) == self._log.events
        return [event["t_us"] for event in self._log.events]


@pytest.mark.parametrize(("pending_us", "expected_us"), [(MIN_DELAY_US - 1000, 0), (1_500_000, 1_500_000)])
def test_delayed_commit_has_the_time_of_the_last_poll_without_it(tmp_path, pending_us, expected_us):
    ensemble = FollowedEnsemble(tmp_path)
    proposed_ms = ensemble.machine.stamp_ms(0)
    for zxid in (1, 2):
        ensemble.leader.append(zxid, proposed_ms)
    ensemble.poll_at(pending_us)
    for zxid in (1, 2):
        ensemble.follower.append(zxid, proposed_ms)
    ensemble.poll_at(3_000_000)
    assert ensemble.times() == pytest.approx([expected_us, expected_us], abs=1000)


def test_commit_through_a_snapshot_keeps_the_time_of_its_proposal(tmp_path):
    """Clients may have seen it long before the next transaction proves that it was committed."""
    ensemble = FollowedEnsemble(tmp_path)
    ensemble.leader.append(1, ensemble.machine.stamp_ms(0))
    ensemble.poll_at(2_000_000)
    for server in (ensemble.leader, ensemble.follower):
        server.append((1 << 32) + 1, ensemble.machine.stamp_ms(2_010_000))
    ensemble.poll_at(2_050_000)
    assert ensemble.times() == pytest.approx([0, 2_010_000], abs=1000)
