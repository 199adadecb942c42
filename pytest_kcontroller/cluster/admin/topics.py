"""Creates, extends and deletes topics by writing the znodes that the controller watches (kafka.zk.AdminZkClient)."""

import base64
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace

from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.cluster.usage_errors import unknown_topic
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentRequest, Load, rejection_reason
from pytest_kcontroller.model.cluster import Assignment, TopicState
from pytest_kcontroller.model.cluster_view import Topics
from pytest_kcontroller.model.config_input import Config, config_input
from pytest_kcontroller.model.topic_config import format_config
from pytest_kcontroller.model.topic_names import RULE, collide, topic_name_error
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path, decode_config, encode_config
from pytest_kcontroller.zookeeper.session import (
    BadVersionError,
    Create,
    Exists,
    GetChildren,
    GetData,
    Node,
    NodeExistsError,
    NoNodeError,
    SetData,
    ZkSession,
)
from pytest_kcontroller.zookeeper.znodes import TOPICS, decode_topic, delete_topic_path, encode_topic, topic_path

MAX_PARTITIONS = 10_000
"""The most partitions per topic, as in campaign files."""


def check_topic(
    name: object,
    partitions: object,
    replication_factor: object,
    assignment: Mapping[int, Sequence[int]] | None,
    nodes: Sequence[int],
    config: Mapping[str, object] | None = None,
) -> None:
    """Validates a new topic as AdminZkClient.validateTopicCreate does. Raises UsageError."""
    if (problem := topic_name_error(name)) is not None:
        raise UsageError(problem, hint=RULE)
    for key, number, maximum in (
        ("partitions", partitions, MAX_PARTITIONS),
        ("replication_factor", replication_factor, len(nodes)),
    ):
        if type(number) is not int or not 1 <= number <= maximum:
            raise UsageError(
                f"invalid {key}={safe_repr(number)} for the topic {name!r}", hint=f"use an integer from 1 to {maximum}"
            )
    if assignment is not None and (problem := _assignment_problem(assignment, nodes)) is not None:
        raise UsageError(
            f"invalid assignment for the topic {name!r}: {problem}",
            hint="map partitions, numbered from 0, to equally many node ids, as in {0: (0, 1), 1: (1, 2)}",
        )
    if config is not None and not isinstance(config, Mapping):
        what = f"invalid config={safe_repr(config)} for the topic {name!r}"
        raise UsageError(what, hint='use a dict, as in {"min.insync.replicas": 2}')


async def check_topic_config(cluster: Cluster, name: str, config: Mapping[str, object] | None) -> None:
    """Raises UsageError unless the cluster's nodes take this config."""
    if config and (invalid := await cluster.find_invalid_topic_config(config)) is not None:
        raise UsageError(f"invalid config for the topic {name!r}: {invalid.what}", hint=invalid.hint)


def check_replicas(topic: str, assignment: object, controllers: Collection[int]) -> None:
    """Raises UsageError if an assignment names a controller. Other checks report one of the wrong shape."""
    if not isinstance(assignment, Mapping):
        return
    for replicas in assignment.values():
        for node in controllers:
            if isinstance(replicas, list | tuple) and node in replicas:
                what = f"node {node} only controls, so it cannot hold a replica of the topic {topic!r}"
                raise UsageError(what, hint="use the ids of brokers, which `nodes` lists")


def _assignment_problem(assignment: object, nodes: Sequence[int]) -> str | None:
    if not isinstance(assignment, Mapping) or not assignment:
        return f"{safe_repr(assignment)} contains no partition"
    first = next(iter(assignment.values()))
    if not isinstance(first, list | tuple) or not first:
        return f"partition {safe_repr(next(iter(assignment)))} needs a list of replicas, not {safe_repr(first)}"
    brokers = tuple(AssignableBroker(node) for node in nodes)
    return rejection_reason(
        assignment, AssignmentRequest(brokers=brokers, partitions=len(assignment), replication_factor=len(first))
    )


async def write_topic(
    session: ZkSession,
    name: str,
    assignment: Mapping[int, Sequence[int]],
    draw: Callable[[int], int],
    *,
    topic_id: bool = True,
    config: Mapping[str, object] | None = None,
    check_collision: bool = True,
) -> TopicState:
    """Writes the config before the topic, so that any reader of the topic finds its config.

    Without `topic_id`, the controller assigns the id, as for tools before Kafka 2.8 (KIP-516). Raises UsageError if the
    topic exists, collides with another, or is being deleted.
    """
    random_id = base64.urlsafe_b64encode(bytes(draw(256) for _ in range(16))).rstrip(b"=").decode()
    topic = TopicState(
        name=name,
        topic_id=random_id if topic_id else None,
        partitions={number: Assignment(tuple(replicas)) for number, replicas in sorted(assignment.items())},
    )
    try:
        if check_collision:
            await _check_collision(session, name)
        await _check_deletion(session, name)
        await _write_config(session, name, config or {})
        await session.submit(Create(topic_path(name), encode_topic(topic)))
    except NodeExistsError:
        raise UsageError(f"the topic {name!r} already exists", hint="choose another name") from None
    return topic


async def _write_config(session: ZkSession, name: str, config: Mapping[str, object]) -> None:
    """Writes a new topic's config. The config of an existing topic is never replaced."""
    path = config_path(TOPIC_CONFIGS, name)
    data = encode_config({key: format_config(value) for key, value in config.items()})
    try:
        await session.submit(Create(path, data))
    except NodeExistsError:
        if config and await session.submit(Exists(topic_path(name))) is None:
            await session.submit(SetData(path, data))


async def read_topic(session: ZkSession, name: str) -> tuple[TopicState, int]:
    """Returns the topic and its znode version. Raises UsageError if it is missing or being deleted."""
    try:
        node = await session.submit(GetData(topic_path(name)))
    except NoNodeError:
        raise unknown_topic(name) from None
    await _check_deletion(session, name)
    assert isinstance(node, Node)
    return decode_topic(name, node.data), node.stat.version


async def read_topic_config(session: ZkSession, name: str) -> Config:
    """Returns the configs that are set for the topic. Raises CorruptZnodeError."""
    path = config_path(TOPIC_CONFIGS, name)
    try:
        node = await session.submit(GetData(path))
    except NoNodeError:
        return config_input({})
    assert isinstance(node, Node)
    return config_input(decode_config(node.data, path))


def cluster_load(tree: Tree, controllers: Collection[int] = ()) -> tuple[tuple[AssignableBroker, ...], Topics]:
    """Returns the registered brokers, sorted by id, with their replica and leader counts, and all topics.

    `controllers` are registered too, but are no brokers.
    """
    load = Load()
    load.add_rows(
        (tp.topic, tp.partition, info.assignment.replicas, None if info.state is None else info.state.leader)
        for tp, info in tree.partitions.items()
    )
    brokers = [broker for node, broker in sorted(tree.brokers.items()) if node not in controllers]
    return tuple(load.broker(broker.id, broker.rack) for broker in brokers), load.topics()


def added_partitions_request(
    topic: TopicState, brokers: tuple[AssignableBroker, ...], partitions: int
) -> AssignmentRequest:
    """Returns a request that places new partitions as if they had been created with the first ones.

    Raises UsageError if the topic has no partition 0. Source: kafka.zk.AdminZkClient.createNewPartitionsAssignment.
    """
    if 0 not in topic.partitions:
        raise UsageError(
            f"the topic {topic.name!r} has no partition 0, which determines where new partitions are placed"
        )
    first = topic.partitions[0].replicas
    index = next((at for at, broker in enumerate(brokers) if first and broker.id >= first[0]), 0)
    return AssignmentRequest(
        brokers=brokers,
        partitions=partitions,
        replication_factor=len(first),
        start_index=index,
        first_partition=len(topic.partitions),
        topic=topic.name,
        existing={number: assigned.replicas for number, assigned in sorted(topic.partitions.items())},
    )


def check_added(topic: TopicState, assignment: Mapping[int, Sequence[int]], nodes: Sequence[int]) -> None:
    """Validates added partitions by Kafka's rules. Raises UsageError."""
    if any(assigned.adding or assigned.removing for assigned in topic.partitions.values()):
        raise UsageError(f"the topic {topic.name!r} is being reassigned", hint="wait until that is done, or cancel it")
    first = topic.partitions[0].replicas if 0 in topic.partitions else ()
    request = AssignmentRequest(
        brokers=tuple(AssignableBroker(node) for node in nodes),
        partitions=len(assignment) if isinstance(assignment, Mapping) else 0,
        replication_factor=len(first),
        first_partition=len(topic.partitions),
    )
    problem = rejection_reason(assignment, request) if assignment else "the assignment is empty"
    if problem is not None:
        raise UsageError(
            f"invalid new partitions for the topic {topic.name!r}: {problem}",
            hint=f"number them from {len(topic.partitions)}, each with {len(first)} replicas",
        )


async def extend_topic(
    session: ZkSession, *, topic: TopicState, version: int, assignment: Mapping[int, Sequence[int]]
) -> None:
    """Adds partitions to the topic's znode. Raises UsageError if the znode is no longer at `version`."""
    added = {number: Assignment(tuple(replicas)) for number, replicas in sorted(assignment.items())}
    try:
        extended = replace(topic, partitions=topic.partitions | added)
        await session.submit(SetData(topic_path(topic.name), encode_topic(extended), version))
    except BadVersionError, NoNodeError:
        raise UsageError(f"the topic {topic.name!r} was changed concurrently", hint="try again") from None


async def mark_deleted(session: ZkSession, name: str) -> None:
    """Marks a topic for deletion (AdminZkClient.deleteTopic). Raises UsageError if it is unknown or already marked."""
    if await session.submit(Exists(topic_path(name))) is None:
        raise unknown_topic(name)
    try:
        await session.submit(Create(delete_topic_path(name)))
    except NodeExistsError:
        raise UsageError(f"the topic {name!r} is being deleted already", hint="wait for the deletion") from None


async def _check_deletion(session: ZkSession, name: str) -> None:
    """Rejects a topic that is being deleted. Since Kafka 3.1, such a topic counts as existing."""
    if await session.submit(Exists(delete_topic_path(name))) is not None:
        raise UsageError(f"the topic {name!r} is being deleted", hint="wait for the deletion, or choose another name")


async def _check_collision(session: ZkSession, name: str) -> None:
    if not {".", "_"} & set(name):
        return
    topics = getattr(await session.submit(GetChildren(TOPICS)), "names", ())
    if other := next((topic for topic in topics if collide(name, topic)), None):
        raise UsageError(
            f"the topic {name!r} collides with {other!r}: Kafka's metric names treat `.` and `_` as the same character",
            hint="choose another name",
        )
