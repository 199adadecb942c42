"""AlterConfigs: replaces the whole config of topics and brokers (KIP-133, KIP-226).

Sources: kafka.server.ConfigAdminManager.preprocess, kafka.server.ZkAdminManager.alterConfigs (3.9).
"""

from pytest_kcontroller.broker.clients.configs import Resource
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.incremental_alter_configs import Operation, alter_all
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlterableConfig,
    AlterConfigsRequest,
    AlterConfigsResource,
    AlterConfigsResourceResponse,
    AlterConfigsResponse,
    LegacyAlterConfigsResource,
    LegacyAlterConfigsResourceResponse,
)


async def handle(context: ClientContext, request: AlterConfigsRequest) -> AlterConfigsResponse:
    resources = [_to_incremental(resource) for resource in request.resources]
    results = await alter_all(context, resources, write=not request.validate_only, replace=True)
    responses = [
        LegacyAlterConfigsResourceResponse(
            error_code=_error_code(result),
            error_message=result.error_message,
            resource_type=result.resource_type,
            resource_name=result.resource_name,
        )
        for result in results
    ]
    return AlterConfigsResponse(throttle_time_ms=0, responses=responses)


def _error_code(result: AlterConfigsResourceResponse) -> int:
    """Kafka reports an invalid broker config as an invalid request (KAFKA-13609)."""
    if result.resource_type == Resource.BROKER and result.error_code == ErrorCode.INVALID_CONFIG:
        return int(ErrorCode.INVALID_REQUEST)
    return result.error_code


def _to_incremental(resource: LegacyAlterConfigsResource) -> AlterConfigsResource:
    configs = [
        AlterableConfig(name=config.name, config_operation=Operation.SET, value=config.value)
        for config in resource.configs
    ]
    return AlterConfigsResource(
        resource_type=resource.resource_type, resource_name=resource.resource_name, configs=configs
    )
