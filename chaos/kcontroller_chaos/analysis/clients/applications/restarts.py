"""Decides whether a killed consumer was still catching up when the run stopped it.

A message that it has not reached again is then no evidence of a loss. With a kill at 10 s and the stop at 90 s:

    progress since the kill     an unreached message is
    none                        unknown: the consumer may be waiting for its group
    from 55 s to 89 s           unknown: it was working off its backlog
    from 55 s to 60 s           lost: it has finished, or it hangs

With a stop before 60 s, outputs without a `consume` step leave it unknown: the consumer may write in intervals.

Outputs do not show who wrote them. So a delayed write of the killed process can count as progress of the restarted one,
for example if the broker stamps it with LogAppendTime.

See docs/2-other-uses/service-workloads.md (Killed consumers).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cached_property
from itertools import pairwise

from kcontroller_chaos.analysis.clients.applications.rejoining import GROUP_WAIT, exited_us, has_groups, kills_of
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.faults import FaultPeriod
from kcontroller_chaos.analysis.health.model import step_us
from kcontroller_chaos.analysis.tolerances import MAX_BATCH_EXCUSE_US, MAX_IDLE_S, MAX_REJOIN_S, STEP_US
from kcontroller_chaos.history.operations import CLIENT_CONSUME, OK, Operation
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import WorkloadStopping
from pytest_kcontroller.model.workload_target import targets_of_copy

_EXACT_EXIT_SCHEMA = 16
"""Before this schema, the last lines of a killed process could be dated after its exit."""

Position = tuple[int, int]
"""When a consumer finished a record, and the record's offset."""


def last_restart(history: History, name: str) -> Restart | None:
    """Returns the consumer's time since its last kill.

    That is None unless a fault ended this consumer or one that feeds it, and it was alive when the run stopped it.
    """
    kills = kills_of(history, name) or _upstream_kills(history, name)
    for stopping in history.of(WorkloadStopping):
        is_alive = len(stopping["exited_copies"]) < stopping["copies"]
        if kills and stopping["workload"] == name and is_alive:
            return Restart(history, name, kills, stopping["t_us"])
    return None


def _upstream_kills(history: History, name: str) -> list[FaultPeriod]:
    """Returns the kills of the consumers that feed this one, in order.

    In a pipeline, a killed consumer passes its backlog on to the later stages.
    """
    commands = applications(history)
    stages = [name]
    for stage in stages:  # the list grows
        for writer, application in commands.items():
            if writer not in stages and commands[stage].input_topics.intersection(application.outputs):
                stages.append(writer)
    kills = [kill for stage in stages for kill in kills_of(history, stage)]
    return sorted(kills, key=exited_us)


class Restart:
    """A consumer between the last kill and the end of `catch_up_s`. What it did after `since_us` is progress."""

    def __init__(self, history: History, name: str, kills: Sequence[FaultPeriod], stopped_us: int) -> None:
        self._history = history
        self._name = name
        self._kills = kills
        self._kill = kills[-1]
        self._stopped_us = stopped_us
        self._step_us = step_us(history)

        application = applications(history)[name]
        self._copies = application.copies
        idle_s = min(application.catch_up_s / 2, MAX_IDLE_S)
        scale = self._step_us / STEP_US
        self._idle_us = max(self._step_us, round(idle_s * scale * 1e6))
        self.since_us = self._last_line_us(self._kill)

    def why_behind(self, outputs_us: Collection[int] = (), *, is_only_writer: bool = True) -> str:
        """Explains that the consumer was still catching up. Empty if it was not.

        `outputs_us` has the time of each message that arrived in its output topics since the restart.
        """
        ended = f"`catch_up_s` ended while the consumer {self._name}"
        if self._is_advancing([*outputs_us, *(line["t_us"] for line in self._lines)]):
            cause = f": {GROUP_WAIT}" if has_groups(self._history) else ""
            return f"{ended} was still advancing after {self._kill.name}{cause}; increase `catch_up_s`"
        if not self._is_killed_member():
            return ""

        # Other members may go on for a moment, and then wait for the same rebalance.
        owns_outputs = is_only_writer and all(map(self._was_killed, range(self._copies)))
        has_rejoined = self._has_printed() or (owns_outputs and bool(outputs_us))
        silence_s = (self._stopped_us - exited_us(self._kill)) / 1e6
        if has_rejoined or silence_s >= MAX_REJOIN_S:
            return ""
        return (
            f"{ended} may still have been rejoining its group, {silence_s:.0f} s after {self._kill.name}: "
            f"{GROUP_WAIT}; increase `catch_up_s`, as silence is excused only until {MAX_REJOIN_S} s after the kill"
        )

    def why_paused(self) -> str:
        """Explains that the run stopped too soon after the kill to tell a pause between outputs from a hang.

        Empty if it did not, or if the restarted consumer printed a `consume` step.
        """
        waited_us = self._stopped_us - exited_us(self._kill)
        if waited_us >= MAX_BATCH_EXCUSE_US or not self._is_killed_member() or self._has_printed():
            return ""
        return (
            f"`catch_up_s` ended while the consumer {self._name} may have been between two batches, "
            f"{waited_us / 1e6:.0f} s after {self._kill.name}; increase `catch_up_s`, "
            f"as such a pause is excused only until {MAX_BATCH_EXCUSE_US / 1e6:.0f} s after the kill"
        )

    def passed_over(self, positions: Collection[Position]) -> Callable[[int], bool]:
        """Returns a test of whether the restarted consumer has left an offset of one partition behind.

        The record may still have been in flight at the stop. A consumer that was seen to finish records out of order,
        as a thread pool does, gets more time for it. So does a process that was killed in its turn.
        """
        reached_before = _highest(positions, self.since_us)
        recent = sorted(position for position in positions if position[0] > self.since_us)
        offsets = list(dict.fromkeys(offset for _, offset in recent))
        is_in_order = offsets == sorted(offsets)
        reached = _highest(recent, self._stopped_us - self._step_us)
        reached_early = _highest(recent, self._stopped_us - self._idle_us)
        for kill, next_kill in pairwise(self._kills):
            since_us = self._last_line_us(kill)
            between = (position for position in positions if position[0] > since_us)
            reached_early = max(reached_early, _highest(between, next_kill.asked_us - self._idle_us))

        def is_passed(offset: int) -> bool:
            may_return = offset < reached_before or not is_in_order
            return offset < (reached_early if may_return else reached)

        return is_passed

    def _last_line_us(self, kill: FaultPeriod) -> int:
        """Returns the latest time that a step of the killed process can have."""
        if self._history.schema < _EXACT_EXIT_SCHEMA:
            return min(kill.end_us, exited_us(kill) + self._step_us)
        return exited_us(kill)

    @cached_property
    def _lines(self) -> list[Operation]:
        """The first `consume` step of each message since the restart. Repeating a message is no progress."""
        first: dict[tuple[str, str | None], Operation] = {}
        for step in self._history.operations():
            is_own = (step["workload"], step["f"], step["type"]) == (self._name, CLIENT_CONSUME, OK)
            if is_own and step["t_us"] > self.since_us:
                first.setdefault((step["topic"], step.get("value")), step)
        return list(first.values())

    def _is_advancing(self, progress_us: Collection[int]) -> bool:
        """Whether the consumer was still making progress when the run stopped it.

        A slow consumer, or one that works in batches, is measured by its own pace.
        """
        if not progress_us:
            return False
        longest_gap_us = max((later - earlier for earlier, later in pairwise(sorted(progress_us))), default=0)
        return self._stopped_us - max(progress_us) < max(self._idle_us, 2 * longest_gap_us)

    def _is_killed_member(self) -> bool:
        """Whether the last kill ended a copy of this consumer, on brokers that have groups."""
        return has_groups(self._history) and any(map(self._was_killed, range(self._copies)))

    def _has_printed(self) -> bool:
        """Whether a restarted copy printed a `consume` step."""
        return any(self._was_killed(line["process"] % self._copies) for line in self._lines)

    def _was_killed(self, copy: int) -> bool:
        return self._kill.target in targets_of_copy(self._name, copy)


def _highest(positions: Iterable[Position], until_us: int) -> int:
    return max((offset for t_us, offset in positions if t_us <= until_us), default=0)
