"""Requests partition reassignments, as kafka.admin.ReassignPartitionsCommand does.

Before Kafka 2.4 the tool wrote /admin/reassign_partitions, which the controller still watches in 3.9. Since 2.4 it
sends an AlterPartitionReassignments request.
"""

from collections.abc import Container, Mapping, Sequence
from functools import partial

from pytest_kcontroller.cluster.capabilities import ZNODES
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.cluster.usage_errors import unknown_topic
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlterPartitionReassignmentsRequest,
    AlterPartitionReassignmentsResponse,
    ReassignablePartition,
    ReassignableTopic,
)
from pytest_kcontroller.zookeeper.session import (
    BadVersionError,
    Create,
    GetData,
    Node,
    NodeExistsError,
    NoNodeError,
    SetData,
    ZkSession,
)
from pytest_kcontroller.zookeeper.znodes import REASSIGN_PARTITIONS, decode_reassignments, encode_reassignments

Targets = Mapping[TopicPartition, tuple[int, ...]]


def partitions_of(tree: Tree, topic: str, partition: int | None) -> list[TopicPartition]:
    """Returns the given partition, or all of the topic's if `partition` is None. Raises UsageError if there is none."""
    partitions = sorted(tp for tp in tree.partitions if tp.topic == topic)
    if not partitions:
        raise unknown_topic(topic)
    if partition is None:
        return partitions
    if (wanted := TopicPartition(topic, partition)) not in partitions:
        raise UsageError(
            f"the topic {topic!r} has no partition {partition!r}", hint=f"it has {len(partitions)}, numbered from 0"
        )
    return [wanted]


def replica_list_error(replicas: Sequence[int], nodes: Sequence[int]) -> str | None:
    """Returns why `replicas` is not a valid replica list, or None if it is valid."""
    if not replicas:
        return "a partition needs at least one replica"
    if len(dict.fromkeys(replicas)) < len(replicas):
        return f"{list(replicas)} names a node twice"
    unknown_ids = [node for node in replicas if node not in nodes]
    return f"there is no node {unknown_ids[0]!r}" if unknown_ids else None


def check_target(topic: str, replicas: Sequence[int], nodes: Sequence[int]) -> None:
    """Raises UsageError if `replicas` is not a valid replica list."""
    if (why := replica_list_error(replicas, nodes)) is not None:
        raise UsageError(f"replicas of {topic!r}: {why}", hint="list distinct node ids")


def original_replicas(
    tree: Tree, tps: Sequence[TopicPartition], *, requested: Container[TopicPartition] = ()
) -> dict[TopicPartition, tuple[int, ...]]:
    """Returns the original replicas of the partitions that are being reassigned. Reassigning to those cancels the move.

    Those in `requested` count even if their move has not started. Raises UsageError if there is no move.
    """
    found = {tp: tree.partitions[tp].assignment for tp in tps}
    in_progress = {
        tp: assignment.origin for tp, assignment in found.items() if assignment.reassigning or tp in requested
    }
    if not in_progress:
        names = ", ".join(map(str, tps))
        raise UsageError(f"no reassignment of {names} is in progress", hint="it may have already completed")
    return in_progress


async def submit_reassignment(
    cluster: Cluster, topic: str, targets: Targets, *, by_request: bool, cancels: bool = False
) -> dict[TopicPartition, str]:
    """Writes the znode, or sends a request and returns its errors. Raises UsageError if every partition has one."""
    if not by_request and cluster.has(ZNODES):
        what = f"a reassignment of {topic!r} was {'cancelled' if cancels else 'requested'}"
        await cluster.write(what, partial(request_reassignment, targets=targets))
        return {}
    response = await cluster.send_to_controller(request_of(dict.fromkeys(targets) if cancels else targets))
    check_reassignment_response(response)
    errors: dict[TopicPartition, str] = {}
    for result in response.responses[0].partitions:
        if result.error_code not in (ErrorCode.NONE, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS):
            errors[TopicPartition(topic, result.partition_index)] = result.error_message or f"error {result.error_code}"
    return errors


async def request_reassignment(session: ZkSession, targets: Targets) -> None:
    """Merges `targets` into the pending request, replacing earlier targets of the same partitions."""
    while True:
        try:
            node = await session.submit(GetData(REASSIGN_PARTITIONS))
        except NoNodeError:
            node = None
        try:
            if isinstance(node, Node):
                data = encode_reassignments({**decode_reassignments(node.data), **targets})
                await session.submit(SetData(REASSIGN_PARTITIONS, data, node.stat.version))
            else:
                await session.submit(Create(REASSIGN_PARTITIONS, encode_reassignments(targets)))
        except NodeExistsError, NoNodeError, BadVersionError:
            continue  # a concurrent writer changed the znode
        return


def request_of(targets: Mapping[TopicPartition, tuple[int, ...] | None]) -> AlterPartitionReassignmentsRequest:
    """Builds the request. A target of None cancels that partition's reassignment."""
    topics: dict[str, list[ReassignablePartition]] = {}
    for tp, replicas in targets.items():
        topics.setdefault(tp.topic, []).append(ReassignablePartition(partition_index=tp.partition, replicas=replicas))
    return AlterPartitionReassignmentsRequest(
        topics=[ReassignableTopic(name=name, partitions=partitions) for name, partitions in topics.items()]
    )


def check_reassignment_response(response: AlterPartitionReassignmentsResponse) -> None:
    """Raises UsageError if the controller accepted none of the reassignments."""
    results = [(topic.name, partition) for topic in response.responses for partition in topic.partitions]
    if any(partition.error_code == ErrorCode.NONE for _, partition in results):
        return
    reason = f"error {response.error_code}"
    if results:
        name, first = results[0]
        reason = f"{name}-{first.partition_index}: {first.error_message or f'error {first.error_code}'}"
    raise UsageError(
        f"the controller rejected the reassignment: {reason}", hint="check the current replicas and brokers"
    )
