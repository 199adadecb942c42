"""ListPartitionReassignments: lists the reassignments in progress (KIP-455).

Source: kafka.server.KafkaApis.handleListPartitionReassignmentsRequest (3.9).
"""

from collections.abc import Awaitable, Callable
from typing import Any

from pytest_kcontroller.controller.events.list_partition_reassignments import (
    ListPartitionReassignments,
    OngoingReassignments,
)
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.messages import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment,
    OngoingTopicReassignment,
)


async def handle(
    submit: Callable[..., Awaitable[Any]], request: ListPartitionReassignmentsRequest
) -> ListPartitionReassignmentsResponse:
    requested = None
    if request.topics is not None:
        requested = [
            TopicPartition(topic.name, number) for topic in request.topics for number in topic.partition_indexes
        ]
    ongoing: OngoingReassignments = await submit(ListPartitionReassignments, requested)
    topics: dict[str, list[OngoingPartitionReassignment]] = {}
    for tp, assignment in ongoing.partitions.items():
        topics.setdefault(tp.topic, []).append(
            OngoingPartitionReassignment(
                partition_index=tp.partition,
                replicas=assignment.replicas,
                adding_replicas=assignment.adding,
                removing_replicas=assignment.removing,
            )
        )
    return ListPartitionReassignmentsResponse(
        throttle_time_ms=0,
        error_code=int(ongoing.error),
        topics=[OngoingTopicReassignment(name=name, partitions=partitions) for name, partitions in topics.items()],
    )
