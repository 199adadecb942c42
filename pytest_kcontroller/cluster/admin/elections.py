"""Requests leader elections.

A preferred election writes a znode, as kafka.admin.PreferredReplicaLeaderElectionCommand did in Kafka 2.3. An unclean
election has no znode, so it sends the ElectLeaders request of KIP-460.
"""

from collections.abc import Sequence

from pytest_kcontroller.cluster.contract import REQUEST_S, Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ElectLeadersRequest, ElectLeadersResponse, ElectLeadersTopic
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION, encode_partitions
from pytest_kcontroller.zookeeper.session import Create, NodeExistsError, ZkSession


def select_partitions(tree: Tree, topic: str) -> list[TopicPartition]:
    """Returns the partitions of `topic`, or of all topics if it is "". Raises UsageError if there are none."""
    partitions = [tp for tp in sorted(tree.partitions) if topic in ("", tp.topic)]
    if not partitions:
        raise UsageError(f"there is no topic {topic!r}" if topic else "there is no topic")
    return partitions


async def request_preferred_election(session: ZkSession, *, partitions: Sequence[TopicPartition]) -> None:
    """Writes the request for a preferred leader election. Raises UsageError if an earlier one is still pending."""
    try:
        await session.submit(Create(PREFERRED_ELECTION, encode_partitions(partitions)))
    except NodeExistsError:
        raise UsageError(
            "a preferred election is in progress", hint=f"wait until the controller has deleted {PREFERRED_ELECTION}"
        ) from None


async def request_election(
    cluster: Cluster, partitions: Sequence[TopicPartition], kind: ElectionType, *, is_optional: bool = False
) -> None:
    """Sends the request to the controller. In an unclean election, partitions with a live leader keep it.

    Raises UsageError if there is no controller or a partition cannot get a leader, unless that `is_optional`. Raises
    EnvironmentFailure without a response.
    """
    topics: dict[str, list[int]] = {}
    for tp in partitions:
        topics.setdefault(tp.topic, []).append(tp.partition)
    selected = [ElectLeadersTopic(topic=topic, partitions=tuple(numbers)) for topic, numbers in topics.items()]
    request = ElectLeadersRequest(
        election_type=int(kind), topic_partitions=selected, timeout_ms=round(scaled(REQUEST_S) * 1000)
    )
    _check_response(await cluster.send_to_controller(request), is_optional=is_optional)


def _check_response(response: ElectLeadersResponse, *, is_optional: bool) -> None:
    if response.error_code != ErrorCode.NONE:
        raise UsageError(
            f"the controller rejected the election: {ErrorCode(response.error_code).name}", hint="try again"
        )
    if is_optional:
        return
    for topic in response.replica_election_results:
        for result in topic.partition_result:
            if result.error_code not in (ErrorCode.NONE, ErrorCode.ELECTION_NOT_NEEDED):
                reason = result.error_message or ErrorCode(result.error_code).name
                raise UsageError(f"{topic.topic}-{result.partition_id} cannot get a leader: {reason}")
