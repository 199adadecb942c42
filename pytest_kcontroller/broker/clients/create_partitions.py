"""CreatePartitions: adds partitions to topics, and responds once they have leaders.

Sources: kafka.server.KafkaApis.handleCreatePartitionsRequest, kafka.server.ZkAdminManager.createPartitions,
kafka.zk.AdminZkClient.createNewPartitionsAssignment (3.9).
"""

from collections import Counter
from dataclasses import replace

from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.create_topics import MAX_PARTITIONS
from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.broker.clients.znodes import change
from pytest_kcontroller.model.assignment import AssignmentError, Load
from pytest_kcontroller.model.cluster import Assignment, TopicPartition, TopicState
from pytest_kcontroller.model.config_input import UNDECLARED, Config, config_input
from pytest_kcontroller.model.new_partitions import add_partitions_request, check_added_replicas
from pytest_kcontroller.model.topic_names import is_topic_name
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    CreatePartitionsRequest,
    CreatePartitionsResponse,
    CreatePartitionsTopic,
    CreatePartitionsTopicResult,
)
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path, decode_config
from pytest_kcontroller.zookeeper.session import Node
from pytest_kcontroller.zookeeper.znodes import (
    CorruptZnodeError,
    decode_topic,
    delete_topic_path,
    encode_topic,
    topic_path,
)

Replicas = dict[int, tuple[int, ...]]


async def handle(context: ClientContext, request: CreatePartitionsRequest) -> CreatePartitionsResponse:
    counts = Counter(topic.name for topic in request.topics)
    results: dict[str, RejectedError | None] = {}
    added: list[TopicPartition] = []
    load = context.load()
    for topic in request.topics:
        if topic.name in results:
            continue
        try:
            if not context.active():
                raise RejectedError(ErrorCode.NOT_CONTROLLER)
            if counts[topic.name] > 1:
                raise RejectedError(ErrorCode.INVALID_REQUEST, "Duplicate topic in request.")
            new = await _add(context, topic, load, write=not request.validate_only)
            load.add_new(topic.name, new)
            added += [TopicPartition(topic.name, number) for number in new]
            results[topic.name] = None
        except AssignmentError as error:
            results[topic.name] = RejectedError.of(error)
        except RejectedError as error:
            results[topic.name] = error
    if not request.validate_only:
        for name in await _wait_for_leaders(context, added, request.timeout_ms):
            results[name] = RejectedError(ErrorCode.REQUEST_TIMED_OUT)
        for topic in request.topics:
            if results[topic.name] is None:
                context.record_response("CreatePartitions", topic_path(topic.name), partitions=topic.count)
    return CreatePartitionsResponse(
        throttle_time_ms=0,
        results=[
            CreatePartitionsTopicResult(
                name=name,
                error_code=int(ErrorCode.NONE if error is None else error.error),
                error_message=None if error is None else error.message,
            )
            for name, error in results.items()
        ],
    )


async def _add(context: ClientContext, requested: CreatePartitionsTopic, load: Load, *, write: bool) -> Replicas:
    """Validates the new partitions, writes them if `write`, and returns them. Raises RejectedError and AssignmentError."""
    if not is_topic_name(requested.name):
        raise RejectedError(
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"{safe_repr(requested.name)} is not a valid topic name"
        )
    store = context.session_store()
    path = topic_path(requested.name)
    added = Replicas()
    if await store.exists(delete_topic_path(requested.name)) is not None:
        raise RejectedError(ErrorCode.INVALID_TOPIC_EXCEPTION, "The topic is queued for deletion.")
    config = await _config_for_strategy(context, requested)

    def with_new_partitions(znode: Node | None) -> bytes:
        nonlocal added
        topic = _read(requested.name, znode)
        if added and len(topic.partitions) == requested.count:
            return b"" if znode is None else znode.data  # the write succeeded and only its response was lost
        added = _assign(context, requested, topic, load, config)
        new = {number: Assignment(replicas) for number, replicas in added.items()}
        return encode_topic(replace(topic, partitions=topic.partitions | new))

    if write:
        await change(store, path, with_new_partitions)
    else:
        with_new_partitions(await store.get(path))
    return added


async def _config_for_strategy(context: ClientContext, requested: CreatePartitionsTopic) -> Config:
    """Reads the topic's configs if the strategy needs them. Raises RejectedError if they are corrupt."""
    if not context.strategy_needs_config or requested.assignments is not None:
        return UNDECLARED
    path = config_path(TOPIC_CONFIGS, requested.name)
    znode = await context.session_store().get(path)
    try:
        return config_input({} if znode is None else decode_config(znode.data, path))
    except CorruptZnodeError as error:
        raise RejectedError(ErrorCode.UNKNOWN_SERVER_ERROR, str(error)) from None


def _read(name: str, znode: Node | None) -> TopicState:
    """Decodes a topic znode. Raises RejectedError if it is missing or corrupt, or a reassignment is in progress."""
    if znode is None:
        raise RejectedError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{name}' does not exist.")
    try:
        topic = decode_topic(name, znode.data)
    except CorruptZnodeError as error:
        raise RejectedError(ErrorCode.UNKNOWN_SERVER_ERROR, str(error)) from None
    if any(assignment.adding or assignment.removing for assignment in topic.partitions.values()):
        raise RejectedError(
            ErrorCode.REASSIGNMENT_IN_PROGRESS, f"A partition reassignment is in progress for the topic '{name}'."
        )
    return topic


def _assign(
    context: ClientContext, requested: CreatePartitionsTopic, topic: TopicState, load: Load, config: Config
) -> Replicas:
    """Returns the replicas of the new partitions. Raises RejectedError and AssignmentError."""
    existing = {number: assignment.replicas for number, assignment in topic.partitions.items()}
    extra = requested.count - len(existing)
    if extra < 0:
        raise RejectedError(
            ErrorCode.INVALID_PARTITIONS,
            f"Topic currently has {len(existing)} partitions, which is higher than the requested {requested.count}.",
        )
    if extra == 0:
        raise RejectedError(ErrorCode.INVALID_PARTITIONS, f"Topic already has {len(existing)} partitions.")
    if requested.count > MAX_PARTITIONS:
        raise RejectedError(ErrorCode.INVALID_PARTITIONS, f"{requested.count} partitions do not fit into a znode")
    brokers = context.assignable(load)
    if requested.assignments is None:
        request = add_partitions_request(existing, requested.count, brokers, requested.name)
        return dict(context.assign(requested.name, replace(request, config=config, topics=load.topics())))
    ids = [broker.id for broker in brokers]
    chosen = [tuple(assignment.broker_ids) for assignment in requested.assignments]
    context.reject_controllers(chosen)
    if unknown := sorted({broker for replicas in chosen for broker in replicas if broker not in ids}):
        raise RejectedError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Unknown broker(s) in replica assignment: {', '.join(map(str, unknown))}.",
        )
    if len(chosen) != extra:
        raise RejectedError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Increasing the number of partitions by {extra} but {len(chosen)} assignments provided.",
        )
    added = dict(enumerate(chosen, start=len(existing)))
    check_added_replicas(existing, added, requested.count, ids)
    return added


async def _wait_for_leaders(context: ClientContext, added: list[TopicPartition], timeout_ms: int) -> list[str]:
    """Waits for the new partitions to have leaders in the metadata cache. Returns the topics that timed out."""
    leader = context.state.metadata.leader
    if timeout_ms > 0:
        await context.wait_until(lambda: all(leader(tp) is not None for tp in added), timeout_ms=timeout_ms)
    return list(dict.fromkeys(tp.topic for tp in added if timeout_ms <= 0 or leader(tp) is None))
