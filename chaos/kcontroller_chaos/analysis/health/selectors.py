"""What a chosen selector excuses: its recorded choices, and the controller's waits for log ends."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property
from operator import itemgetter

from kcontroller_chaos.analysis.breaches import JUDGED_SCHEMA
from kcontroller_chaos.analysis.intervals import FOREVER, Block, Span
from kcontroller_chaos.analysis.tolerances import SHORT_WAITS_PER_BOUND
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.typed import SelectorCalledLine
from pytest_kcontroller.controller.log_ends import TIMEOUT_US as LOG_ENDS_TIMEOUT_US
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import (
    LeaderElected,
    PluginBreach,
    PluginChosen,
    SelectorCalled,
    SelectorDiffered,
    SelectorNoLeader,
    SelectorWaited,
    SelectorWaiting,
)
from pytest_kcontroller.model.policies import REASSIGNED_ELECTION

HELD_UP = "whose selector declined to move the leader, and waives that"


class Selectors:
    """The selectors that the user chose for one run."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._names = {event["reason"]: event.get("plugin") for event in history.of(PluginChosen) if event["reason"]}

    def is_unrecorded(self, *reasons: ElectionReason) -> bool:
        """Whether a selector was chosen for one of these reasons, in a run that is too old to show what it did."""
        return self._history.schema < JUDGED_SCHEMA and any(reason in self._names for reason in reasons)

    def choices(self, reason: ElectionReason, tp: TopicPartition, during: Span) -> list[Block]:
        """Returns a block of no length for each choice in which the selector differed from the built-in one."""
        start_us, end_us = during
        times_us = (t_us for t_us, _ in self._differing.get((reason, tp), ()))
        return [Block(t_us, t_us, self._label(reason)) for t_us in times_us if start_us <= t_us <= end_us]

    def declines(self, tp: TopicPartition, retries_us: Iterable[int] = ()) -> list[Block]:
        """Returns when the `offline` selector had left the partition without a leader.

        That lasts until the partition gets a leader, or until one of `retries_us`, when the selector is due another call.
        """
        differing = self._differing.get((ElectionReason.OFFLINE, tp), ())
        declined_us = {t_us for t_us, leader in differing if leader == NO_LEADER}
        declined_us.update(self._clean_declines.get(str(tp), ()))
        if not declined_us:
            return []

        ends_us = [*self._elections.get(tp, ()), *retries_us]
        blocks = []
        for start_us in sorted(declined_us):
            end_us = min((t_us for t_us in ends_us if t_us > start_us), default=FOREVER)
            blocks.append(Block(start_us, end_us, self._label(ElectionReason.OFFLINE)))
        return blocks

    def waived_moves(self, tp: TopicPartition) -> list[Block]:
        """Returns when the `reassigned` selector kept the partition's old leader, and so held up its reassignment.

        That excuses the reassignment only if the selector waives `reassigned-election`, and until the next election.
        """
        differing = self._differing.get((ElectionReason.REASSIGNED, tp), ())
        declined_us = [t_us for t_us, leader in differing if leader == NO_LEADER]
        if not declined_us or REASSIGNED_ELECTION in self._broken_rules:
            return []
        blocks = []
        for start_us in declined_us:
            end_us = min((t_us for t_us in self._elections.get(tp, ()) if t_us > start_us), default=FOREVER)
            blocks.append(Block(start_us, end_us, self._label(ElectionReason.REASSIGNED)))
        return blocks

    def holds_up_move(self, partition: Event, at_us: int) -> bool:
        """Whether a waived decline explains why a partition of `zk.tree` is still being reassigned."""
        target = [replica for replica in partition["replicas"] if replica not in partition.get("removing", ())]
        blocks = self.waived_moves(TopicPartition(partition["topic"], partition["partition"]))
        return partition["leader"] not in target and any(block.reaches(at_us, at_us) for block in blocks)

    def waits(self, writer: str, until_us: int, bound_us: int) -> Iterator[Block]:
        """Yields the waits for log ends of a process that ran until `until_us`, except those that the bound covers."""
        series: list[list[Block]] = []
        for wait in self._all_waits(writer, until_us, bound_us):
            if not series or wait.start_us - series[-1][-1].end_us > bound_us:
                series.append([])
            series[-1].append(wait)

        for waits in series:
            if sum(wait.end_us - wait.start_us for wait in waits) > bound_us // SHORT_WAITS_PER_BOUND:
                yield from waits

    def _all_waits(self, writer: str, until_us: int, bound_us: int) -> Iterator[Block]:
        """Yields each wait of the process for log ends.

        A wait counts for at most its timeout and a bound, so that a stuck controller cannot excuse itself.
        """
        steps = [event for event in self._history.of(SelectorWaiting, SelectorWaited) if event["writer"] == writer]
        calls = [event for event in self._history.of(SelectorCalled) if event["writer"] == writer] if steps else []
        times_us = [*(step["t_us"] for step in steps), FOREVER]
        for step, next_us in zip(steps, times_us[1:], strict=True):
            start_us = step["t_us"]
            if step["kind"] == SelectorWaiting.kind:
                end_us = min(next_us, start_us + LOG_ENDS_TIMEOUT_US + bound_us, max(start_us, until_us))
                yield Block(start_us, end_us, _wait_label(calls, next_us))

    def _label(self, reason: ElectionReason) -> str:
        return f"the selector {self._names.get(reason)} ({reason.value})"

    @cached_property
    def _differing(self) -> dict[tuple[str, TopicPartition], list[tuple[int, int]]]:
        """The time and the leader of each choice that differed, by election reason and partition."""
        choices = defaultdict[tuple[str, TopicPartition], list[tuple[int, int]]](list)
        for row in self._history.rows(SelectorDiffered):
            tp = TopicPartition(row["topic"], row["partition"])
            choices[row["reason"], tp].append((row["t_us"], row["leader"]))
        return choices

    @cached_property
    def _broken_rules(self) -> frozenset[str]:
        return frozenset(event["rule"] for event in self._history.of(PluginBreach))

    @cached_property
    def _clean_declines(self) -> dict[str, list[int]]:
        times_us = defaultdict[str, list[int]](list)
        for event in self._history.of(SelectorNoLeader):
            for name in event.get("partitions", ()):
                times_us[name].append(event["t_us"])
        return times_us

    @cached_property
    def _elections(self) -> dict[TopicPartition, list[int]]:
        times_us = defaultdict[TopicPartition, list[int]](list)
        for row in self._history.rows(LeaderElected):
            times_us[TopicPartition(row["topic"], row["partition"])].append(row["t_us"])
        return times_us


def _wait_label(calls: list[SelectorCalledLine], waited_us: int) -> str:
    """Names a wait after the selector that was called next."""
    index = bisect_left(calls, waited_us, key=itemgetter("t_us"))
    selector = f"the selector {calls[index]['plugin']}" if index < len(calls) else "a selector"
    return f"the wait of {selector} for log ends"
