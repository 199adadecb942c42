"""CreateTopics: creates topics, and responds once their partitions have leaders.

Sources: kafka.server.KafkaApis.handleCreateTopicsRequest, kafka.server.ZkAdminManager.createTopics,
kafka.zk.AdminZkClient.validateTopicCreate, createTopicWithAssignment (3.9).
"""

import base64
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from pytest_kcontroller.broker.clients.configs import check_topic_config, topic_entries
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.broker.clients.znodes import change, create_topic
from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest, Load
from pytest_kcontroller.model.cluster import Assignment, TopicPartition, TopicState
from pytest_kcontroller.model.config_input import UNDECLARED, config_input
from pytest_kcontroller.model.kafka_config import DEFAULT_REPLICATION_FACTOR, NUM_PARTITIONS
from pytest_kcontroller.model.new_partitions import (
    TopicExistsError,
    check_new_topic,
    check_replicas,
)
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    CreatableTopic,
    CreatableTopicConfigs,
    CreatableTopicResult,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pytest_kcontroller.wire.topic_ids import topic_uuid
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path, encode_config
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import DELETE_TOPICS, TOPICS, encode_topic, topic_path

USE_DEFAULT = -1
"""A partition count or replication factor that defers to the broker config or the explicit assignment."""
MAX_PARTITIONS = 100_000
"""The partition limit of a new topic. More do not fit into a topic znode."""


@dataclass(frozen=True, slots=True)
class _Plan:
    topic: TopicState
    config: dict[str, str]

    @property
    def replicas(self) -> dict[int, tuple[int, ...]]:
        return {number: assignment.replicas for number, assignment in self.topic.partitions.items()}


async def handle(context: ClientContext, request: CreateTopicsRequest) -> CreateTopicsResponse:
    counts = Counter(topic.name for topic in request.topics)
    requested = {topic.name: topic for topic in request.topics}
    if not context.active():
        return _response([_failure(name, RejectedError(ErrorCode.NOT_CONTROLLER)) for name in requested])
    created: dict[str, _Plan] = {}
    results: dict[str, CreatableTopicResult] = {}
    load = context.load()
    for name, topic in requested.items():
        try:
            if counts[name] > 1:
                raise RejectedError(ErrorCode.INVALID_REQUEST, "Found multiple entries for this topic.")
            plan = await _plan(context, topic, load)
            if not request.validate_only:
                await _write(context.session_store(), plan)
                created[name] = plan
            load.add_new(name, plan.replicas)
            results[name] = _success(context, plan, with_id=not request.validate_only)
        except AssignmentError as error:
            results[name] = _failure(name, RejectedError.of(error))
        except RejectedError as error:
            results[name] = _failure(name, error)
    for name in await _wait_for_leaders(context, created, request.timeout_ms):
        del created[name]
        results[name] = _failure(name, RejectedError(ErrorCode.REQUEST_TIMED_OUT))
    for name, plan in created.items():
        holds = {"topic_id": plan.topic.topic_id, "partitions": len(plan.topic.partitions)}
        context.record_response("CreateTopics", topic_path(name), **holds)
    return _response([results[name] for name in requested])


async def create_with_defaults(context: ClientContext, name: str, load: Load) -> None:
    """Creates a topic as the broker's settings specify, and adds it to `load`. Raises RejectedError."""
    requested = CreatableTopic(
        name=name, num_partitions=USE_DEFAULT, replication_factor=USE_DEFAULT, assignments=[], configs=[]
    )
    try:
        plan = await _plan(context, requested, load)
    except AssignmentError as error:
        raise RejectedError.of(error) from None
    await _write(context.session_store(), plan)
    load.add_new(name, plan.replicas)


async def _plan(context: ClientContext, requested: CreatableTopic, load: Load) -> _Plan:
    """Validates a topic in Kafka's order and assigns its replicas. Raises RejectedError and AssignmentError."""
    name = requested.name
    if name in context.state.metadata.topics:
        raise TopicExistsError(f"the topic {name!r} exists already")
    if nulls := [config.name for config in requested.configs if config.value is None]:
        raise RejectedError(
            ErrorCode.INVALID_CONFIG, f"Null value not supported for topic configs: {', '.join(map(safe_repr, nulls))}"
        )
    config = {config.name: str(config.value) for config in requested.configs}
    assignment = _assign(context, requested, load, config)
    store = context.session_store()
    existing = await store.children(TOPICS)
    marked = await store.children(DELETE_TOPICS)
    check_new_topic(name, existing.names if existing else (), marked.names if marked else ())
    check_replicas(assignment)
    check_topic_config(config)
    partitions = {number: Assignment(tuple(replicas)) for number, replicas in sorted(assignment.items())}
    return _Plan(TopicState(name=name, topic_id=_new_id(context), partitions=partitions), config)


def _assign(
    context: ClientContext, requested: CreatableTopic, load: Load, config: dict[str, str]
) -> dict[int, tuple[int, ...]]:
    partitions = requested.num_partitions
    replicas = requested.replication_factor
    if requested.assignments:
        if (partitions, replicas) != (USE_DEFAULT, USE_DEFAULT):
            raise RejectedError(
                ErrorCode.INVALID_REQUEST,
                "Both numPartitions or replicationFactor and replicasAssignments were set. Both cannot be used at the "
                "same time.",
            )
        context.reject_controllers(assignment.broker_ids for assignment in requested.assignments)
        return _explicit_assignment(requested)
    partitions = NUM_PARTITIONS.of(context.config) if partitions == USE_DEFAULT else partitions
    replicas = DEFAULT_REPLICATION_FACTOR.of(context.config) if replicas == USE_DEFAULT else replicas
    if partitions > MAX_PARTITIONS:
        raise RejectedError(ErrorCode.INVALID_PARTITIONS, f"{partitions} partitions do not fit into a znode")
    if context.strategy_needs_config:
        check_topic_config(config)  # earlier than in Kafka, so that a strategy gets only valid values
    request = AssignmentRequest(
        brokers=context.assignable(load),
        partitions=partitions,
        replication_factor=replicas,
        topic=requested.name,
        config=config_input(config) if context.strategy_needs_config else UNDECLARED,
        topics=load.topics(),
    )
    return dict(context.assign(requested.name, request))


def _explicit_assignment(requested: CreatableTopic) -> dict[int, tuple[int, ...]]:
    """Validates an explicit assignment. As in Kafka, its brokers need not be registered."""
    numbers = [assignment.partition_index for assignment in requested.assignments]
    if len(dict.fromkeys(numbers)) != len(numbers):
        raise RejectedError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, "a partition is assigned twice")
    if invalid := [
        assignment.partition_index
        for assignment in requested.assignments
        if any(broker < 0 for broker in assignment.broker_ids)
    ]:
        raise RejectedError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, f"partition {invalid[0]} has a negative broker id")
    return {assignment.partition_index: tuple(assignment.broker_ids) for assignment in requested.assignments}


def _new_id(context: ClientContext) -> str:
    return base64.urlsafe_b64encode(bytes(context.draw(256) for _ in range(16))).rstrip(b"=").decode()


async def _write(store: Store, plan: _Plan) -> None:
    """Creates a topic, its config first so that every reader finds it. As in Kafka, these are separate writes."""
    name = plan.topic.name
    await change(store, config_path(TOPIC_CONFIGS, name), lambda _: encode_config(plan.config))
    if not await create_topic(store, name, encode_topic(plan.topic)):
        raise RejectedError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{name}' already exists.")


async def _wait_for_leaders(context: ClientContext, created: dict[str, _Plan], timeout_ms: int) -> list[str]:
    """Waits for all partitions to have leaders in the metadata cache. Returns the topics that timed out."""
    cache = context.state.metadata

    def leaderless() -> list[str]:
        return [
            name
            for name, plan in created.items()
            if any(cache.leader(TopicPartition(name, number)) is None for number in plan.topic.partitions)
        ]

    if timeout_ms <= 0:
        return list(created)
    await context.wait_until(lambda: not leaderless(), timeout_ms=timeout_ms)
    return leaderless()


def _success(context: ClientContext, plan: _Plan, *, with_id: bool) -> CreatableTopicResult:
    partitions = plan.topic.partitions
    return CreatableTopicResult(
        name=plan.topic.name,
        topic_id=topic_uuid(plan.topic.topic_id if with_id else None),
        error_code=int(ErrorCode.NONE),
        num_partitions=len(partitions),
        replication_factor=len(partitions[0].replicas),
        configs=[
            CreatableTopicConfigs(
                name=entry.name,
                value=entry.value,
                read_only=False,
                config_source=entry.source,
                is_sensitive=False,
            )
            for entry in topic_entries(context.config, plan.config, {}, {})
        ],
    )


def _failure(name: str, error: RejectedError) -> CreatableTopicResult:
    return CreatableTopicResult(name=name, error_code=int(error.error), error_message=error.message)


def _response(results: Sequence[CreatableTopicResult]) -> CreateTopicsResponse:
    return CreateTopicsResponse(topics=list(results))
