"""ApiPartitionReassignment: an admin client starts or cancels reassignments (KIP-455)."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from pytest_kcontroller.controller.decide.reassignment import build, dead_additions
from pytest_kcontroller.controller.events.event import RequestEvent
from pytest_kcontroller.controller.reassignment import start
from pytest_kcontroller.controller.reassignment_znode import remove_entries
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import Assignment, TopicPartition
from pytest_kcontroller.model.history import ReassignmentRequested
from pytest_kcontroller.wire.errors import ApiError, ErrorCode

ReassignmentRequest = Mapping[TopicPartition, tuple[int, ...] | None]
"""Partition -> target replicas, or None to cancel its reassignment."""


@dataclass(frozen=True, slots=True)
class ReassignmentResult:
    """The result for each partition, or an `error` for the whole request."""

    error: ErrorCode = ErrorCode.NONE
    partitions: Mapping[TopicPartition, ApiError] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ApiPartitionReassignment(RequestEvent):
    """Takes a ReassignmentRequest, and responds with a ReassignmentResult once the reassignments have started.

    The request replaces running reassignments, including those started from /admin/reassign_partitions. Source:
    KafkaController.processApiPartitionReassignment.
    """

    name = "ApiPartitionReassignment"
    source = "an AlterPartitionReassignments request"
    metric = "PartitionReassignmentRateAndTimeMs"

    async def respond(self, term: Term) -> ReassignmentResult:
        request: ReassignmentRequest = self.request
        results = {tp: _build_assignment(term, tp, target) for tp, target in request.items()}
        assignments = {tp: built for tp, built in results.items() if isinstance(built, Assignment)}
        errors = {tp: built for tp, built in results.items() if isinstance(built, ApiError)}
        for tp, assignment in assignments.items():
            target = list(assignment.target)
            term.record(ReassignmentRequested(topic=tp.topic, partition=tp.partition, target=target))
        if assignments:
            # Keep znode entries that have not been read yet. They are newer, and removing them would lose them in a
            # failover.
            already_read = dict(term.context.requested)
            await remove_entries(term, lambda tp, target: tp in assignments and already_read.get(tp) == target)
        started = await start(term, assignments)
        return ReassignmentResult(partitions={tp: errors.get(tp) or started[tp] for tp in request})

    @staticmethod
    def error_response(error: ErrorCode) -> Any:
        return ReassignmentResult(error)


def _build_assignment(term: Term, tp: TopicPartition, target: tuple[int, ...] | None) -> Assignment | ApiError:
    built = build(term.context, tp, target)
    malformed = isinstance(built, ApiError) and built.error is ErrorCode.INVALID_REPLICA_ASSIGNMENT
    if target is None or malformed:
        return built
    return dead_additions(term.context, tp, target) or built
