"""Creates, extends and deletes topics by request, as Kafka's admin client does."""

from collections.abc import Mapping, Sequence

from pytest_kcontroller.cluster.contract import REQUEST_S, Cluster
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.topic_config import format_config
from pytest_kcontroller.wire import messages
from pytest_kcontroller.wire.errors import ErrorCode

Replicas = Mapping[int, Sequence[int]]

_INDEFINITE = (ErrorCode.REQUEST_TIMED_OUT, ErrorCode.UNKNOWN_SERVER_ERROR)
"""The errors after which the change may have been made."""


def check_response(code: int, message: str | None) -> None:
    """Raises UsageError if the request was rejected, and EnvironmentFailure if its outcome is unknown."""
    if code != ErrorCode.NONE:
        what = f"the broker responded with {ErrorCode(code).name}{f': {message}' if message else ''}"
        raise EnvironmentFailure(what) if code in _INDEFINITE else UsageError(what)


def _timeout_ms(given_ms: int | None) -> int:
    return given_ms or round(scaled(REQUEST_S) * 1000)


async def create_topic(cluster: Cluster, name: str, assignment: Replicas, config: Mapping[str, object]) -> None:
    topic = messages.CreatableTopic(
        name=name,
        num_partitions=-1,
        replication_factor=-1,
        assignments=[
            messages.CreatableReplicaAssignment(partition_index=number, broker_ids=tuple(replicas))
            for number, replicas in assignment.items()
        ],
        configs=_configs(config),
    )
    request = messages.CreateTopicsRequest(topics=[topic], timeout_ms=_timeout_ms(None))
    (result,) = (await cluster.send_to_controller(request)).topics
    check_response(result.error_code, result.error_message)


async def config_rejection(cluster: Cluster, config: Mapping[str, object]) -> str | None:
    """Returns why the controller would reject a new topic with this config, or None. It creates nothing."""
    topic = messages.CreatableTopic(
        name="kcontroller-config-check",
        num_partitions=1,
        replication_factor=1,
        assignments=[],
        configs=_configs(config),
    )
    request = messages.CreateTopicsRequest(topics=[topic], timeout_ms=_timeout_ms(None), validate_only=True)
    (result,) = (await cluster.send_to_controller(request)).topics
    return str(result.error_message) if result.error_code == ErrorCode.INVALID_CONFIG else None


def _configs(config: Mapping[str, object]) -> list[messages.CreatableTopicConfig]:
    return [messages.CreatableTopicConfig(name=str(key), value=format_config(value)) for key, value in config.items()]


async def add_partitions(
    cluster: Cluster, name: str, count: int, assignment: Replicas | None = None, timeout_ms: int | None = None
) -> None:
    """`count` includes the existing partitions. Without `assignment`, the controller places the new ones."""
    assignments = None
    if assignment is not None:
        assignments = [messages.CreatePartitionsAssignment(broker_ids=tuple(assignment[n])) for n in sorted(assignment)]
    topic = messages.CreatePartitionsTopic(name=name, count=count, assignments=assignments)
    request = messages.CreatePartitionsRequest(topics=[topic], timeout_ms=_timeout_ms(timeout_ms), validate_only=False)
    (result,) = (await cluster.send_to_controller(request)).results
    check_response(result.error_code, result.error_message)


async def delete_topic(cluster: Cluster, name: str, timeout_ms: int | None = None) -> None:
    topics = [messages.DeleteTopicState(name=name)]
    request = messages.DeleteTopicsRequest(topics=topics, topic_names=[name], timeout_ms=_timeout_ms(timeout_ms))
    (result,) = (await cluster.send_to_controller(request)).responses
    check_response(result.error_code, result.error_message)
