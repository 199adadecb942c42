"""Compares the replicas of a partition after healing, and finds those that are stuck."""

from collections import Counter
from itertools import zip_longest

from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.entries import (
    LogRead,
    PartitionLedger,
    describe_record,
)
from kcontroller_chaos.analysis.clients.records.tally import Tally
from kcontroller_chaos.analysis.clients.records.terms import RESTART_DURING_FAILOVER
from kcontroller_chaos.history.read import Event
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.wording import inflect, pluralize
from pytest_kcontroller.wire.errors import ErrorCode

_NO_RESPONSE = (ErrorCode.NETWORK_EXCEPTION.name, ErrorCode.BROKER_NOT_AVAILABLE.name, ErrorCode.REQUEST_TIMED_OUT.name)
"""The errors of a read that prove nothing about the broker."""


class Replicas:
    """Compares the replicas of each partition.

    `diverged` counts, by cause, the records of followers that differ from the leader's in a way that is allowed.
    """

    def __init__(self, causes: Causes) -> None:
        self.tally = Tally()
        self.diverged = Counter[str]()
        self._causes = causes
        self._live = causes.live
        self._states = causes.final_states

    def check(self, tp: TopicPartition, partition: PartitionLedger) -> None:
        """Compares each live replica with the partition's final log.

        If consumers cannot read the partition, the leader's replica is the reference.
        """
        if (state := self._states.get(tp)) is None:
            self.tally.doubt(f"the final state of {tp} is missing")
            return
        leader = state["leader"] if partition.final.node is None else partition.final.node
        log = partition.final_log()
        own = partition.replicas.get(leader)
        if log is None and own is not None and own.complete:
            log = own.records
        if log is None:
            self.tally.doubt(self._causes.why_unread(tp))
        else:
            reference = LogRead(log, complete=True, node=leader)
            for node in state["replicas"]:
                if node in self._live:
                    self._compare(tp, reference, node, partition.replicas.get(node, LogRead()))
        if leader in self._live and self._live.issuperset(state["replicas"]):
            self._check_readable(tp, partition, state, leader)

    def _compare(self, tp: TopicPartition, log: LogRead, node: int, replica: LogRead) -> None:
        """Compares as much of the replica as was read."""
        leaders = self._causes.of(tp)
        allowed = 0
        pairs = zip_longest(log.records, replica.records) if replica.complete else zip(log.records, replica.records)  # noqa: B905
        for offset, (expected, found) in enumerate(pairs):
            if expected == found:
                continue
            if expected is not None and found is not None and leaders.may_differ(expected, found):
                allowed += 1
                continue
            self.tally.checks += 1
            has = f"broker {node} {describe_record(found)}, but the leader {describe_record(expected)}"
            self.tally.violate(tp, offset, f"at offset {offset}, {has}", node=node, leader=log.node, t_us=replica.t_us)
            return
        if allowed:
            self.diverged[RESTART_DURING_FAILOVER] += allowed
            differ = f"{pluralize(allowed, 'record')} of broker {node} {inflect(allowed, 'differs', 'differ')}"
            self.tally.excused.append(f"{tp}: {differ} from the leader's ({RESTART_DURING_FAILOVER})")
        if not replica.complete:
            self.tally.undecided = f"the read of {tp} from broker {node} is missing or incomplete"
        elif not allowed:
            self.tally.checks += 1

    def _check_readable(self, tp: TopicPartition, partition: PartitionLedger, state: Event, leader: int) -> None:
        """Checks that every record became readable, as it must with all replicas live.

        A change during the reads may delay that.
        """
        in_sync = set(state["isr"]).issuperset(state["replicas"])
        for node, read in [(leader, partition.final), *partition.replicas.items()]:
            if node not in state["replicas"] or self._causes.settled_us(tp) > read.t_us:
                continue
            if read.error is not None and read.error not in _NO_RESPONSE:
                why = f"the read fails with {read.error}"
            elif in_sync and read.complete and len(read.records) < read.log_end:
                why = "its high watermark is stuck"
            else:
                continue
            offset = len(read.records)
            self.tally.checks += 1
            seen = f"broker {node} does not serve its records from offset {offset}: {why}"
            self.tally.violate(tp, offset, seen, node=node, leader=leader, t_us=read.t_us)
            return
