"""Finds the partitions that a `command` was writing when a fault hit their leader."""

from collections import defaultdict
from collections.abc import Mapping

from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.entries import PartitionLedger
from kcontroller_chaos.analysis.faults import all_fault_periods
from kcontroller_chaos.analysis.tolerances import MAX_SILENCE_US
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition


def writes_at_faults(
    history: History, partitions: Mapping[TopicPartition, PartitionLedger], causes: Causes
) -> dict[str | None, dict[TopicPartition, int]]:
    """Returns those partitions for each fault, with the time of the last acknowledgement that a command got in each."""
    found = defaultdict[str | None, dict[TopicPartition, int]](dict)
    faults = all_fault_periods(history)
    for tp, partition in partitions.items():
        placed = [produced for produced in partition.produced.values() if not produced.anywhere]
        acks_us = [ack.t_us for produced in placed for ack, _ in produced.oks]
        for fault in faults:
            leaders = [term.leader for term in causes.of(tp).terms if term.t_us <= fault.asked_us]
            is_hit = bool(leaders) and leaders[-1] in fault.nodes
            if is_hit and any(0 <= fault.asked_us - ack_us <= MAX_SILENCE_US for ack_us in acks_us):
                found[fault.fault][tp] = max(acks_us)
    return dict(found)
