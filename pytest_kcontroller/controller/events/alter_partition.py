"""AlterPartition: a leader requests an ISR change (KIP-497)."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.isr import AlterPartitionItem, check, check_broker, is_assigned
from pytest_kcontroller.controller.events.event import RequestEvent
from pytest_kcontroller.controller.reassignment import complete, raise_leader_epoch
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import AlteredPartition, AlteredTopic, AlterPartitionResponse
from pytest_kcontroller.wire.topic_ids import topic_id_text

LAST_VERSION_WITH_NAMES = 1
"""The last version that identifies topics by name instead of id. It also lacks some error codes."""

_Key = tuple[str, Any, int]
"""(topic name, topic id, partition) as on the wire, where either the name or the id is empty."""

_OLD_ERRORS = {ErrorCode.INELIGIBLE_REPLICA: ErrorCode.OPERATION_NOT_ATTEMPTED}
"""Substitutes for the error codes that old versions lack."""


_RECOVERED = 0
_RECOVERING = 1
_RECOVERY_STATES = (_RECOVERED, _RECOVERING)


@dataclass(frozen=True, slots=True)
class AlterPartition(RequestEvent):
    """Validates and writes ISR changes (KafkaController.processAlterPartition). v0 and v1 are AlterIsr (2.7-3.1)."""

    name = "AlterPartition"
    source = "an AlterPartition request from a leader"
    metric = "IsrChangeRateAndTimeMs"

    async def respond(self, term: Term) -> Any:
        context = term.context
        request = self.request
        if (error := check_broker(context, request.broker_id, request.broker_epoch)) != ErrorCode.NONE:
            return self.error_response(error)
        if any(p.leader_recovery_state not in _RECOVERY_STATES for topic in request.topics for p in topic.partitions):
            return self.error_response(ErrorCode.UNKNOWN_SERVER_ERROR)  # as in Kafka, which fails to parse the request
        results: dict[_Key, ErrorCode | LeaderAndIsr] = {}
        changes: dict[TopicPartition, LeaderAndIsr] = {}
        keys: dict[TopicPartition, _Key] = {}
        stale_leaders: list[TopicPartition] = []
        unchanged: list[TopicPartition] = []
        by_name = request.version <= LAST_VERSION_WITH_NAMES
        for topic in request.topics:
            name = topic.topic_name if by_name else context.topic_of_id(topic_id_text(topic.topic_id) or "")
            for partition in topic.partitions:
                key = (topic.topic_name, topic.topic_id, partition.partition_index)
                if name is None:
                    results[key] = ErrorCode.UNKNOWN_TOPIC_ID
                    continue
                tp = TopicPartition(name, partition.partition_index)
                results[key] = outcome = check(context, tp, _item(partition))
                if outcome is ErrorCode.INELIGIBLE_REPLICA and _has_unassigned_member(context, tp, partition):
                    stale_leaders.append(tp)
                if isinstance(outcome, LeaderAndIsr) and outcome != context.leadership[tp]:
                    changes[tp] = outcome
                    keys[tp] = key
                elif isinstance(outcome, LeaderAndIsr):
                    unchanged.append(tp)
        written = (await term.states.compare_and_set(changes)).written
        # Kafka includes rejected partitions too. Built-in brokers retry on UpdateMetadata, so that would loop.
        if accepted := list(dict.fromkeys((*written, *unchanged))):
            await term.requests.update_metadata(context.registered_ids(), accepted)
        for tp in stale_leaders:
            await raise_leader_epoch(term, tp)
        results |= {key: written.get(tp, ErrorCode.INVALID_UPDATE_VERSION) for tp, key in keys.items()}
        return _response(results, old=by_name)

    async def follow_up(self, term: Term, response: Any) -> None:
        """Completes the reassignments that were waiting for these ISR changes."""
        if term.context.any_reassigning:
            await complete(term, _accepted(term, response))

    @staticmethod
    def error_response(error: ErrorCode) -> Any:
        return AlterPartitionResponse(throttle_time_ms=0, error_code=int(error), topics=[])


def _has_unassigned_member(context: Context, tp: TopicPartition, partition: Any) -> bool:
    """Whether the requested ISR has a member that is not assigned, which means that the leader's replica list is stale."""
    return any(not is_assigned(context, tp, member) for member in _item(partition).isr)


def _item(partition: Any) -> AlterPartitionItem:
    return AlterPartitionItem(
        leader_epoch=partition.leader_epoch,
        partition_epoch=partition.partition_epoch,
        isr=partition.new_isr or tuple(member.broker_id for member in partition.new_isr_with_epochs),
        recovering=partition.leader_recovery_state == _RECOVERING,
    )


def _accepted(term: Term, response: Any) -> list[TopicPartition]:
    """Returns the partitions without an error in the response, which identifies topics by name or by id."""
    return [
        TopicPartition(name, partition.partition_index)
        for topic in response.topics
        if (name := topic.topic_name or term.context.topic_of_id(topic_id_text(topic.topic_id) or ""))
        for partition in topic.partitions
        if partition.error_code == ErrorCode.NONE
    ]


def _response(results: Mapping[_Key, ErrorCode | LeaderAndIsr], *, old: bool) -> Any:
    topics: dict[tuple[str, Any], list[Any]] = {}
    for (name, topic_id, number), outcome in results.items():
        if isinstance(outcome, LeaderAndIsr):
            partition = AlteredPartition(
                partition_index=number,
                error_code=int(ErrorCode.NONE),
                leader_id=outcome.leader,
                leader_epoch=outcome.leader_epoch,
                isr=outcome.isr,
                leader_recovery_state=int(outcome.recovering),
                partition_epoch=outcome.partition_epoch,
            )
        else:
            partition = AlteredPartition(
                partition_index=number,
                error_code=int(_OLD_ERRORS.get(outcome, outcome) if old else outcome),
                leader_id=0,
                leader_epoch=0,
                isr=(),
                leader_recovery_state=0,
                partition_epoch=0,
            )
        topics.setdefault((name, topic_id), []).append(partition)
    return AlterPartitionResponse(
        throttle_time_ms=0,
        error_code=int(ErrorCode.NONE),
        topics=[
            AlteredTopic(topic_name=name, topic_id=topic_id, partitions=partitions)
            for (name, topic_id), partitions in topics.items()
        ],
    )
