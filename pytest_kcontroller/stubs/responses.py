"""A stub broker's responses: success for every partition, unless one of the test's rules applies."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.stubs.requests import ReceivedRequest
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import (
    ApiKey,
    LeaderAndIsrPartitionError,
    LeaderAndIsrResponse,
    LeaderAndIsrTopicError,
    StopReplicaPartitionError,
    StopReplicaResponse,
    UpdateMetadataResponse,
)

LEADER_AND_ISR_BY_ID = 5
"""From this version on, a LeaderAndIsr response identifies topics by id (KIP-516)."""


@dataclass(slots=True, kw_only=True)
class Rule:
    """Overrides the response to requests of type `api` that contain the given topic or partition. None matches any.

    `times` is the number of requests that the rule still applies to; None means until the rules are cleared.
    """

    api: ApiKey | None = None
    topic: str | None = None
    partition: int | None = None
    times: int | None = None
    error: int = 0
    delay_us: int = 0
    hold: bool = False
    hang_up: bool = False

    def matches(self, request: ReceivedRequest) -> bool:
        if self.times == 0 or self.api not in (None, request.api):
            return False
        return self.topic is None or any(self.covers(tp) for tp, _ in request.states)

    def covers(self, tp: TopicPartition) -> bool:
        return tp.topic == self.topic and self.partition in (None, tp.partition)


class Rules:
    """A stub's active rules, newest last."""

    def __init__(self) -> None:
        self._rules: list[Rule] = []

    def add(self, rule: Rule) -> None:
        self._rules.append(rule)

    def clear(self) -> None:
        self._rules.clear()

    def consume(self, request: ReceivedRequest) -> list[Rule]:
        """Returns the rules that match the request, and counts it against their `times`."""
        matching = [rule for rule in self._rules if rule.matches(request)]
        for rule in matching:
            if rule.times is not None:
                rule.times -= 1
        return matching


def build_response(request: ReceivedRequest, rules: list[Rule]) -> Response:
    """Builds the response in the request's version. A rule without a topic sets the top-level error code."""
    request_error = next((rule.error for rule in rules if rule.topic is None and rule.error), 0)
    errors = {tp: _error(tp, rules) for tp, _ in request.states}
    return _RESPONSES[request.api](request, request_error, errors)


def _error(tp: TopicPartition, rules: list[Rule]) -> int:
    return next((rule.error for rule in reversed(rules) if rule.error and rule.covers(tp)), 0)


def _leader_and_isr(request: ReceivedRequest, request_error: int, errors: Mapping[TopicPartition, int]) -> Response:
    if request_error:
        return LeaderAndIsrResponse(error_code=request_error)
    if request.version < LEADER_AND_ISR_BY_ID:
        entries = [
            LeaderAndIsrPartitionError(topic_name=tp.topic, partition_index=tp.partition, error_code=error)
            for tp, error in errors.items()
        ]
        return LeaderAndIsrResponse(error_code=0, partition_errors=entries)
    topics = {topic: LeaderAndIsrTopicError(topic_id=id_) for topic, id_ in request.topic_ids.items()}
    for tp, error in errors.items():
        entry = LeaderAndIsrPartitionError(partition_index=tp.partition, error_code=error)
        topics[tp.topic].partition_errors.append(entry)
    return LeaderAndIsrResponse(error_code=0, topics=list(topics.values()))


def _stop_replica(request: ReceivedRequest, request_error: int, errors: Mapping[TopicPartition, int]) -> Response:
    """Lists every partition, because Kafka's controller treats a missing one as not deleted."""
    entries = [
        StopReplicaPartitionError(topic_name=tp.topic, partition_index=tp.partition, error_code=error)
        for tp, error in errors.items()
    ]
    return StopReplicaResponse(error_code=request_error, partition_errors=[] if request_error else entries)


def _update_metadata(request: ReceivedRequest, request_error: int, errors: Mapping[TopicPartition, int]) -> Response:
    """UpdateMetadata has no per-partition errors, so the first one becomes the top-level error."""
    return UpdateMetadataResponse(error_code=request_error or next((error for error in errors.values() if error), 0))


_RESPONSES: Mapping[ApiKey, Callable[[ReceivedRequest, int, Mapping[TopicPartition, int]], Response]] = {
    ApiKey.LEADER_AND_ISR: _leader_and_isr,
    ApiKey.STOP_REPLICA: _stop_replica,
    ApiKey.UPDATE_METADATA: _update_metadata,
}
SERVED = tuple(_RESPONSES)
"""The request types that a controller sends to a broker."""
