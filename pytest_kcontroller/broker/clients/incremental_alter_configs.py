"""IncrementalAlterConfigs: changes individual topic and broker configs (KIP-339).

It writes the config znode, then a change notification for the controller.

Sources: kafka.server.ZkAdminManager.incrementalAlterConfigs, kafka.zk.AdminZkClient.changeConfigs (3.9).
"""

from collections import Counter
from collections.abc import Sequence
from enum import IntEnum

from pytest_kcontroller.broker.clients.configs import Resource, broker_key, check_conflicts, check_value, topic_key
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.describe_configs import check_broker_id, check_broker_type
from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.broker.clients.znodes import change, notify
from pytest_kcontroller.model.topic_config import DYNAMIC_BROKER_KEYS, ConfigKey, ConfigType, split_list
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlterableConfig,
    AlterConfigsResource,
    AlterConfigsResourceResponse,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    CONFIG_CHANGE_PREFIX,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
    encode_config,
    encode_config_change,
)
from pytest_kcontroller.zookeeper.session import Node
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError, topic_path


class Operation(IntEnum):
    """The type of a config change (org.apache.kafka.clients.admin.AlterConfigOp.OpType)."""

    SET = 0
    DELETE = 1
    APPEND = 2
    SUBTRACT = 3


async def handle(context: ClientContext, request: IncrementalAlterConfigsRequest) -> IncrementalAlterConfigsResponse:
    responses = await alter_all(context, request.resources, write=not request.validate_only, replace=False)
    return IncrementalAlterConfigsResponse(throttle_time_ms=0, responses=responses)


async def alter_all(
    context: ClientContext, resources: Sequence[AlterConfigsResource], *, write: bool, replace: bool
) -> list[AlterConfigsResourceResponse]:
    """Returns the result for each resource. With `replace`, the changes apply to an empty config, for AlterConfigs."""
    counts = Counter((resource.resource_type, resource.resource_name) for resource in resources)
    responses: list[AlterConfigsResourceResponse] = []
    for resource in resources:
        response = AlterConfigsResourceResponse(
            error_code=int(ErrorCode.NONE),
            error_message=None,
            resource_type=resource.resource_type,
            resource_name=resource.resource_name,
        )
        try:
            if counts[resource.resource_type, resource.resource_name] > 1:
                raise RejectedError(ErrorCode.INVALID_REQUEST, "Each resource must appear at most once")
            await _alter(context, resource, write=write, replace=replace)
        except RejectedError as error:
            response.error_code = int(error.error)
            response.error_message = error.message
        responses.append(response)
    return responses


async def _alter(context: ClientContext, resource: AlterConfigsResource, *, write: bool, replace: bool) -> None:
    """Validates the changes to one resource, and applies them if `write`. Raises RejectedError."""
    _check_operations(resource.configs)
    kind, name = await _entity(context, resource)
    path = config_path(kind, name)
    expected: dict[str, str | None] = {}

    def changed(znode: Node | None) -> bytes:
        try:
            values = {} if znode is None or replace else decode_config(znode.data, path)
        except CorruptZnodeError as error:
            raise RejectedError(ErrorCode.UNKNOWN_SERVER_ERROR, str(error)) from None
        for config in resource.configs:
            if config.config_operation == Operation.DELETE:
                values.pop(config.name, None)
            elif kind == TOPIC_CONFIGS:
                key = topic_key(config.name)
                values[config.name] = _new_value(key, config, values.get(config.name))
                check_value(key, values[config.name])
            else:
                values[config.name] = _new_broker_value(context, config, values.get(config.name))
            expected[config.name] = values.get(config.name)
        if kind == TOPIC_CONFIGS:
            check_conflicts(values)
        return encode_config(values)

    store = context.session_store()
    if not write:
        changed(await store.get(path))
        return
    await change(store, path, changed)
    await notify(store, CONFIG_CHANGE_PREFIX, encode_config_change(kind, name))
    context.record_response("AlterConfigs" if replace else "IncrementalAlterConfigs", path, **expected)


def _new_broker_value(context: ClientContext, config: AlterableConfig, current: str | None) -> str:
    """Raises RejectedError. Kafka reports an invalid broker config as an invalid request (KAFKA-13609)."""
    node = context.state.broker
    if node in context.controllers and config.name not in DYNAMIC_BROKER_KEYS:
        what = f"node {node} is a controller-only node, which cannot change {safe_repr(config.name, str)}"
        raise RejectedError(ErrorCode.INVALID_REQUEST, f"{what}: set it on the brokers")
    key = broker_key(config.name)
    value = _new_value(key, config, current)
    check_value(key, value, ErrorCode.INVALID_REQUEST)
    return value


def _new_value(key: ConfigKey, config: AlterableConfig, current: str | None) -> str:
    """Returns the value after SET, APPEND or SUBTRACT. An unset list starts from its default. Raises RejectedError."""
    value = str(config.value)
    operation = Operation(config.config_operation)
    if operation is not Operation.SET:
        if key.values.type is not ConfigType.LIST:
            what = f"Config value {operation.name.lower()} is not allowed for config key: {key.name}"
            raise RejectedError(ErrorCode.INVALID_CONFIG, what)
        items = split_list((key.default or "") if current is None else current)
        given = split_list(value)
        if operation is Operation.APPEND:
            value = ",".join(items + [item for item in given if item not in items])
        else:
            value = ",".join(item for item in items if item not in given)
    return value


def _check_operations(configs: Sequence[AlterableConfig]) -> None:
    names = [config.name for config in configs]
    if len(dict.fromkeys(names)) != len(names):
        raise RejectedError(ErrorCode.INVALID_REQUEST, "Error due to duplicate config keys")
    for config in configs:
        if config.config_operation not in list(Operation):
            raise RejectedError(
                ErrorCode.INVALID_REQUEST,
                f"unsupported operation {config.config_operation} on {safe_repr(config.name, str)}: use 0 to 3",
            )
        if config.config_operation != Operation.DELETE and config.value is None:
            raise RejectedError(
                ErrorCode.INVALID_REQUEST, f"Null value not supported for : {safe_repr(config.name, str)}"
            )


async def _entity(context: ClientContext, resource: AlterConfigsResource) -> tuple[str, str]:
    """Returns the resource's entity type and name under /config. Raises RejectedError."""
    name = resource.resource_name
    if resource.resource_type == Resource.TOPIC:
        known = name in context.state.metadata.topics
        if not known or await context.session_store().exists(topic_path(name)) is None:
            raise RejectedError(
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{safe_repr(name, str)}' does not exist."
            )
        return TOPIC_CONFIGS, name
    check_broker_type(context, resource.resource_type)
    if not name:
        return BROKER_CONFIGS, DEFAULT
    check_broker_id(context, name)
    return BROKER_CONFIGS, name
