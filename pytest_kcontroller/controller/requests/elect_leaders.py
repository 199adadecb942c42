"""ElectLeaders: runs preferred or unclean elections (KIP-183, KIP-460).

Source: kafka.server.KafkaApis.handleElectLeaders (3.9). The response is sent once the controller has written the
leaders. Kafka also waits for them to reach the broker's metadata cache.
"""

from collections.abc import Awaitable, Callable
from typing import Any

from pytest_kcontroller.controller.events.replica_leader_election import (
    ElectionResult,
    ElectLeaders,
    ElectLeadersResult,
    ReplicaLeaderElection,
)
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    ElectLeadersPartitionResult,
    ElectLeadersRequest,
    ElectLeadersResponse,
    ReplicaElectionResult,
)


async def handle(submit: Callable[..., Awaitable[Any]], request: ElectLeadersRequest) -> ElectLeadersResponse:
    requested = None
    if request.topic_partitions is not None:
        requested = tuple(
            TopicPartition(topic.topic, n) for topic in request.topic_partitions for n in topic.partitions
        )
    if request.election_type not in list(ElectionType):
        return _response(ElectLeadersResult(ErrorCode.INVALID_REQUEST), requested)
    election = ElectLeaders(type=ElectionType(request.election_type), partitions=requested)
    return _response(await submit(ReplicaLeaderElection, election), requested)


def _response(outcome: ElectLeadersResult, requested: tuple[TopicPartition, ...] | None) -> ElectLeadersResponse:
    """Builds the response. As in Kafka, a request for all partitions omits those that needed no election.

    A top-level error is repeated for each partition, because version 0 has no field for it.
    """
    results = outcome.results
    if outcome.error is not ErrorCode.NONE:
        results = dict.fromkeys(requested or (), ElectionResult(outcome.error))
    topics: dict[str, list[ElectLeadersPartitionResult]] = {}
    for tp, result in results.items():
        if requested is not None or result.error is not ErrorCode.ELECTION_NOT_NEEDED:
            topics.setdefault(tp.topic, []).append(
                ElectLeadersPartitionResult(
                    partition_id=tp.partition, error_code=int(result.error), error_message=result.message
                )
            )
    return ElectLeadersResponse(
        throttle_time_ms=0,
        error_code=int(outcome.error),
        replica_election_results=[
            ReplicaElectionResult(topic=topic, partition_result=results) for topic, results in topics.items()
        ],
    )
