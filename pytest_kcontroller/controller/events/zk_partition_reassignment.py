"""ZkPartitionReassignment: a tool or the controller itself changed /admin/reassign_partitions.

Kafka's watch is PartitionReassignmentHandler, formerly PartitionsReassignedListener
(registerReassignedPartitionsListener).
"""

from dataclasses import dataclass

from pytest_kcontroller.controller.decide.reassignment import build
from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.reassignment import start
from pytest_kcontroller.controller.reassignment_znode import read_requested, remove_entries
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import Assignment, TopicPartition
from pytest_kcontroller.model.history import ReassignmentFailed
from pytest_kcontroller.wire.errors import ApiError, ErrorCode


@dataclass(frozen=True, slots=True)
class ZkPartitionReassignment(TermEvent):
    """Starts the newly requested reassignments (KafkaController.processZkPartitionReassignment)."""

    name = "ZkPartitionReassignment"
    source = "/admin/reassign_partitions"
    metric = "PartitionReassignmentRateAndTimeMs"

    async def process(self, term: Term) -> None:
        await start_requested(term)


async def start_requested(term: Term) -> list[TopicPartition]:
    """Starts the znode's new entries and removes those that fail. Returns the partitions that were started."""
    assignments = dict[TopicPartition, Assignment]()
    failed = dict[TopicPartition, ApiError]()
    requested = await read_requested(term)
    for tp, target in requested.items():
        if isinstance(built := build(term.context, tp, target), Assignment):
            assignments[tp] = built
        else:
            failed[tp] = built
            why = str(built.message)
            term.record(ReassignmentFailed(topic=tp.topic, partition=tp.partition, target=list(target), why=why))
    started = await start(term, assignments)
    failed |= {tp: result for tp, result in started.items() if result.error is not ErrorCode.NONE}
    if failed:
        await remove_entries(term, lambda tp, target: tp in failed and target == requested[tp])  # a newer entry stays
    return [tp for tp in started if tp not in failed]
