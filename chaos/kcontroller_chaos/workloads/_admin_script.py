"""The requests of the `admin_client` workload for one topic, each with the response that Kafka gives."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Any

from pytest_kcontroller.model.kafka_config import MESSAGE_MAX_BYTES
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Request
from pytest_kcontroller.wire.messages import (
    AlterableConfig,
    AlterConfigsResource,
    CreatableTopic,
    CreatePartitionsAssignment,
    CreatePartitionsRequest,
    CreatePartitionsTopic,
    CreateTopicsRequest,
    DeleteTopicsRequest,
    DeleteTopicState,
    DescribeClusterRequest,
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
    IncrementalAlterConfigsRequest,
    ListPartitionReassignmentsRequest,
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
)

# The types of config resources.
TOPIC = 2
BROKER = 4

SET = 0
TOPIC_CONFIG = "max.message.bytes"
NO_SUCH_BROKER = 2**31 - 1
IMPATIENT = 0.15
"""The share of scripts that end by adding a partition without waiting for it. Their topic stays."""


@dataclass(frozen=True, slots=True)
class Step:
    """A request about one topic or resource."""

    what: str
    request: Request[Any]
    results: str = ""
    """The response's list that holds the result. Empty if the response has one error code."""
    error: ErrorCode = ErrorCode.NONE
    """The expected error."""
    read: Callable[[Any], object] | None = None
    """Extracts a value from a successful response, which must equal `value`."""
    value: object = None

    def error_in(self, response: Any) -> int:
        """Returns the response's error code. A missing result counts as UNKNOWN_SERVER_ERROR."""
        results = getattr(response, self.results) if self.results else [response]
        return int(results[0].error_code if results else ErrorCode.UNKNOWN_SERVER_ERROR)


def script(topic: str, brokers: int, timeout_ms: int, draw: Random) -> Iterator[Step]:
    """Yields the life of a topic that does not exist yet. Each step assumes that the earlier ones went as expected."""
    count = draw.randint(1, 2)
    replicas = draw.randint(1, min(3, brokers))
    size = str(draw.randint(2**20, 2**21))
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    invalid = ErrorCode.INVALID_CONFIG

    def create(what: str, error: ErrorCode = ErrorCode.NONE, partitions: int = count, *, dry: bool = False) -> Step:
        new = CreatableTopic(
            name=topic, num_partitions=partitions, replication_factor=replicas, assignments=[], configs=[]
        )
        return Step(what, CreateTopicsRequest(topics=[new], timeout_ms=timeout_ms, validate_only=dry), "topics", error)

    def grow(
        what: str,
        total: int,
        error: ErrorCode = ErrorCode.NONE,
        *,
        on: int | None = None,
        wait_ms: int = timeout_ms,
        dry: bool = False,
    ) -> Step:
        assignments = None if on is None else [CreatePartitionsAssignment(broker_ids=(on,))]
        grown = CreatePartitionsTopic(name=topic, count=total, assignments=assignments)
        request = CreatePartitionsRequest(topics=[grown], timeout_ms=wait_ms, validate_only=dry)
        return Step(what, request, "results", error)

    def delete(what: str, error: ErrorCode = ErrorCode.NONE) -> Step:
        request = DeleteTopicsRequest(topics=[DeleteTopicState(name=topic)], topic_names=[topic], timeout_ms=timeout_ms)
        return Step(what, request, "responses", error)

    metadata = MetadataRequest(topics=[MetadataRequestTopic(name=topic)], allow_auto_topic_creation=False)
    configs = DescribeConfigsRequest(
        resources=[DescribeConfigsResource(resource_type=TOPIC, resource_name=topic, configuration_keys=[TOPIC_CONFIG])]
    )
    yield from draw.sample(
        [
            create("validate a new topic", dry=True),
            create("create a topic without partitions", ErrorCode.INVALID_PARTITIONS, 0),
            grow("add a partition to an unknown topic", count, unknown),
            delete("delete an unknown topic", unknown),
            Step("describe an unknown topic", metadata, "topics", unknown),
            Step("describe the configs of an unknown topic", configs, "results", unknown),
            _alter("set a config of an unknown topic", TOPIC, topic, size, unknown),
            _alter("validate a default config of the brokers", BROKER, "", size),
            Step("describe the cluster", DescribeClusterRequest(include_cluster_authorized_operations=False)),
            Step("list the reassignments", ListPartitionReassignmentsRequest(timeout_ms=timeout_ms)),
        ],
        3,
    )
    yield create("create a topic")
    yield Step("describe the new topic", metadata, "topics", read=_partition_count, value=count)
    yield from draw.sample(
        [
            create("create the topic again", ErrorCode.TOPIC_ALREADY_EXISTS),
            grow("validate new partitions", count + 2, dry=True),
            grow("add no partition", count, ErrorCode.INVALID_PARTITIONS),
            grow(
                "add a partition on an unknown broker",
                count + 1,
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                on=NO_SUCH_BROKER,
            ),
            _alter("set a config to an invalid value", TOPIC, topic, "many", invalid),
        ],
        2,
    )
    yield grow("add a partition", count + 1)
    yield Step("describe the grown topic", metadata, "topics", read=_partition_count, value=count + 1)
    yield _alter("set a config", TOPIC, topic, size)
    yield Step("describe the config", configs, "results", read=_config_values, value=[size])
    if draw.random() < IMPATIENT:
        yield grow("add a partition without waiting", count + 2, ErrorCode.REQUEST_TIMED_OUT, wait_ms=0)
    else:
        yield delete("delete the topic")


def _alter(what: str, kind: int, name: str, value: str, error: ErrorCode = ErrorCode.NONE) -> Step:
    """Sets the size limit of a batch. A change for the brokers is only validated, because it would affect all topics."""
    key = TOPIC_CONFIG if kind == TOPIC else MESSAGE_MAX_BYTES.name
    change = AlterableConfig(name=key, config_operation=SET, value=value)
    resource = AlterConfigsResource(resource_type=kind, resource_name=name, configs=[change])
    request = IncrementalAlterConfigsRequest(resources=[resource], validate_only=kind == BROKER)
    return Step(what, request, "responses", error)


def _partition_count(response: MetadataResponse) -> int:
    return len(response.topics[0].partitions)


def _config_values(response: DescribeConfigsResponse) -> list[str | None]:
    return [config.value for config in response.results[0].configs]
