"""DescribeConfigs: returns the configs of a topic, this broker or the cluster (an empty broker name).

Sources: kafka.server.ConfigHelper.describeConfigs (3.9), KIP-133, KIP-226.
"""

from collections.abc import Sequence

from pytest_kcontroller.broker.clients.configs import (
    Entry,
    Resource,
    Source,
    broker_entries,
    common_entries,
    topic_entries,
)
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.model.topic_names import is_topic_name
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResourceResult,
    DescribeConfigsResponse,
    DescribeConfigsResult,
    DescribeConfigsSynonym,
)
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
)
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError


async def handle(context: ClientContext, request: DescribeConfigsRequest) -> DescribeConfigsResponse:
    results: list[DescribeConfigsResult] = []
    for resource in request.resources:
        result = DescribeConfigsResult(
            error_code=int(ErrorCode.NONE),
            error_message=None,
            resource_type=resource.resource_type,
            resource_name=resource.resource_name,
            configs=[],
        )
        try:
            entries = await _entries(context, resource)
        except RejectedError as error:
            result.error_code = int(error.error)
            result.error_message = error.message
        else:
            selected = [
                entry
                for entry in entries
                if not resource.configuration_keys or entry.name in resource.configuration_keys
            ]
            result.configs = [_describe(entry, request) for entry in selected]
        results.append(result)
    return DescribeConfigsResponse(throttle_time_ms=0, results=results)


async def _entries(context: ClientContext, resource: DescribeConfigsResource) -> Sequence[Entry]:
    """Returns all configs of one resource. Raises RejectedError."""
    name = resource.resource_name
    if resource.resource_type == Resource.TOPIC:
        if not is_topic_name(name):
            raise RejectedError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"{safe_repr(name)} is not a valid topic name")
        if name not in context.state.metadata.topics:
            raise RejectedError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"topic {safe_repr(name)} does not exist")
        of_topic, own, common = await _read(context, config_path(TOPIC_CONFIGS, name), *_broker_paths(context))
        return topic_entries(context.config, of_topic, own, common)
    check_broker_type(context, resource.resource_type)
    own, common = await _read(context, *_broker_paths(context))
    if not name:
        return common_entries(common)
    check_broker_id(context, name)
    return broker_entries(context.config, own, common)


def check_broker_type(context: ClientContext, resource_type: int) -> None:
    """Raises RejectedError unless the resource is a broker."""
    node = context.state.broker
    if resource_type == Resource.BROKER_LOGGER and node in context.controllers:
        raise RejectedError(ErrorCode.INVALID_REQUEST, f"node {node} is a controller-only node, which has no loggers")
    if resource_type != Resource.BROKER:
        raise RejectedError(ErrorCode.INVALID_REQUEST, f"Unsupported resource type: {resource_type}")


def check_broker_id(context: ClientContext, name: str) -> None:
    """Raises RejectedError unless `name` is this broker's id."""
    if name != str(context.state.broker):
        raise RejectedError(
            ErrorCode.INVALID_REQUEST,
            f"Unexpected broker id, expected {context.state.broker} or empty string, but received {safe_repr(name, str)}",
        )


def _broker_paths(context: ClientContext) -> tuple[str, str]:
    return config_path(BROKER_CONFIGS, str(context.state.broker)), config_path(BROKER_CONFIGS, DEFAULT)


async def _read(context: ClientContext, *paths: str) -> list[dict[str, str]]:
    """Reads the config at each path. Raises RejectedError if one is corrupt."""
    nodes = await context.session_store().get_many(paths)
    try:
        return [{} if node is None else decode_config(node.data, path) for path, node in zip(paths, nodes, strict=True)]
    except CorruptZnodeError as error:
        raise RejectedError(ErrorCode.UNKNOWN_SERVER_ERROR, str(error)) from None


def _describe(entry: Entry, request: DescribeConfigsRequest) -> DescribeConfigsResourceResult:
    synonyms = entry.synonyms if request.include_synonyms else ()
    return DescribeConfigsResourceResult(
        name=entry.name,
        value=entry.value,
        read_only=entry.read_only,
        is_default=entry.source is Source.DEFAULT,
        config_source=int(entry.source),
        is_sensitive=False,
        synonyms=[
            DescribeConfigsSynonym(name=name, value=value, source=int(source)) for name, value, source in synonyms
        ],
        config_type=int(entry.key.values.type),
        documentation=entry.key.help if request.include_documentation else None,
    )
