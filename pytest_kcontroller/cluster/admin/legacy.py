"""Writes znodes as the `--zookeeper` tools of Kafka 0.8 to 2.7 do: in older formats, and with few or no checks.

Sources: kafka.admin.AdminUtils (0.8 to 0.11), kafka.zk.AdminZkClient (1.1 to 2.7), kafka.admin.ReassignPartitionsCommand.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from pytest_kcontroller.cluster.usage_errors import unknown_topic
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import Assignment, TopicPartition, TopicState
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path, encode_config
from pytest_kcontroller.zookeeper.session import (
    BadVersionError,
    Create,
    Delete,
    GetData,
    Node,
    NodeExistsError,
    NoNodeError,
    SetData,
    ZkSession,
)
from pytest_kcontroller.zookeeper.znodes import REASSIGN_PARTITIONS, decode_topic, json_bytes, topic_path


def encode_old_topic(topic: TopicState, version: int) -> bytes:
    """Encodes a topic without its id. Version 1 (before Kafka 2.4) also omits the reassignments in progress."""
    parts = sorted(topic.partitions.items())
    value: dict[str, Any] = {"version": version, "partitions": {str(p): list(a.replicas) for p, a in parts}}
    if version > 1:
        value["adding_replicas"] = {str(p): list(a.adding) for p, a in parts if a.adding}
        value["removing_replicas"] = {str(p): list(a.removing) for p, a in parts if a.removing}
    return json_bytes(value)


def rotations(replicas: Sequence[int], numbers: range) -> dict[int, Assignment]:
    """Assigns the same brokers to each partition, with the preferred leader in turn."""
    shifts = {number: number % len(replicas) for number in numbers}
    return {number: Assignment((*replicas[shift:], *replicas[:shift])) for number, shift in shifts.items()}


async def create_topic(session: ZkSession, *, topic: TopicState, version: int, config_znode: bool) -> None:
    """Creates a topic, whether or not its brokers exist or it is marked for deletion. Raises UsageError if it exists."""
    if config_znode:
        with suppress(NodeExistsError):
            await session.submit(Create(config_path(TOPIC_CONFIGS, topic.name), encode_config({})))
    await create_znode(session, path=topic_path(topic.name), data=encode_old_topic(topic, version))


async def add_partitions(session: ZkSession, *, name: str, partitions: int, version: int) -> None:
    """Rewrites a topic with more partitions, even while it is being reassigned or deleted. Raises UsageError.

    Unlike the tools' write, this one is conditional, so that it never reverts a write that it has not read.
    """
    try:
        node = await session.submit(GetData(topic_path(name)))
        assert isinstance(node, Node)
        topic = decode_topic(name, node.data)
        if not (first := topic.partitions.get(0)) or not first.replicas:
            raise UsageError(f"the topic {name!r} has no replicas of partition 0, which new partitions would get")
        count = max(topic.partitions) + 1
        topic = replace(
            topic, partitions={**topic.partitions, **rotations(first.replicas, range(count, count + partitions))}
        )
        await session.submit(SetData(topic_path(name), encode_old_topic(topic, version), node.stat.version))
    except NoNodeError:
        raise unknown_topic(name) from None
    except BadVersionError:
        raise UsageError(f"the topic {name!r} was changed concurrently", hint="try again") from None


async def write_plan(session: ZkSession, *, targets: Mapping[TopicPartition, Sequence[int]], overwrite: bool) -> None:
    """Writes a reassignment plan as given, with the `log_dirs` of Kafka 1.1.

    Raises UsageError if a plan is pending, unless `overwrite` replaces it.
    """
    entries = [
        {"topic": tp.topic, "partition": tp.partition, "replicas": list(replicas), "log_dirs": ["any"] * len(replicas)}
        for tp, replicas in targets.items()
    ]
    data = json_bytes({"version": 1, "partitions": entries})
    if overwrite:
        with suppress(NoNodeError):
            await session.submit(SetData(REASSIGN_PARTITIONS, data))
            return
    await create_znode(session, path=REASSIGN_PARTITIONS, data=data)


async def create_znode(session: ZkSession, *, path: str, data: bytes = b"") -> None:
    """Raises UsageError if the znode exists."""
    try:
        await session.submit(Create(path, data))
    except NodeExistsError:
        raise UsageError(f"{path} already exists") from None


async def delete_znode(session: ZkSession, *, path: str) -> None:
    """Raises UsageError if the znode does not exist."""
    try:
        await session.submit(Delete(path))
    except NoNodeError:
        raise UsageError(f"{path} does not exist", hint="the controller may have completed the request") from None
