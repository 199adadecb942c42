"""ListPartitionReassignments: an admin client lists the reassignments in progress (KIP-455)."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from pytest_kcontroller.controller.decide.reassignment import UNASSIGNED
from pytest_kcontroller.controller.events.event import RequestEvent
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import Assignment, TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode


@dataclass(frozen=True, slots=True)
class OngoingReassignments:
    """The reassignments in progress, or an `error`."""

    error: ErrorCode = ErrorCode.NONE
    partitions: Mapping[TopicPartition, Assignment] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ListPartitionReassignments(RequestEvent):
    """`request` is the partitions to list, or None for all. Source: KafkaController.processListPartitionReassignments."""

    name = "ListPartitionReassignments"
    source = "a ListPartitionReassignments request"
    metric = "ListPartitionReassignmentRateAndTimeMs"

    async def respond(self, term: Term) -> OngoingReassignments:
        requested: Sequence[TopicPartition] | None = self.request
        context = term.context
        found = {
            tp: context.assignments.get(tp, UNASSIGNED)
            for tp in (context.reassigning() if requested is None else requested)
        }
        return OngoingReassignments(partitions={tp: found[tp] for tp in found if found[tp].reassigning})

    @staticmethod
    def error_response(error: ErrorCode) -> Any:
        return OngoingReassignments(error)
