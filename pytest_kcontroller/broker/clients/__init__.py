"""Handlers for the requests of Kafka clients and tools: one module per request, each with a `handle` function.

To add a request, write its module, list it in HANDLERS and add its two schemas to wire/schemas. Requests that are
controller events are in controller/requests instead.

docs/4-internals/protocols.md lists the supported versions and the main differences from Kafka. These are the others:

- After a lost ZooKeeper response, CreateTopics and DeleteTopics first check whether the topic was deleted or recreated.
  As in Kafka, CreatePartitions and config changes do not, so they can apply to a recreated topic.
- CreateTopics responds once the broker knows every leader, and DeleteTopics once the topic has left its metadata.
- InitProducerId reserves blocks of ids in ZooKeeper, as Kafka did before 3.0.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from pytest_kcontroller.broker.clients import (
    alter_configs,
    create_partitions,
    create_topics,
    delete_topics,
    describe_cluster,
    describe_configs,
    find_coordinator,
    incremental_alter_configs,
    metadata,
)
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.errors import NoSessionError
from pytest_kcontroller.broker.clients.init_producer_id import ProducerIds
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import APIS, ApiKey
from pytest_kcontroller.wire.rejections import error_response
from pytest_kcontroller.wire.server import Handler
from pytest_kcontroller.zookeeper.session import SessionExpiredError

HANDLERS: Mapping[ApiKey, Callable[[ClientContext, Any], Awaitable[Response]]] = {
    ApiKey.METADATA: metadata.handle,
    ApiKey.FIND_COORDINATOR: find_coordinator.handle,
    ApiKey.CREATE_TOPICS: create_topics.handle,
    ApiKey.DELETE_TOPICS: delete_topics.handle,
    ApiKey.DESCRIBE_CONFIGS: describe_configs.handle,
    ApiKey.ALTER_CONFIGS: alter_configs.handle,
    ApiKey.CREATE_PARTITIONS: create_partitions.handle,
    ApiKey.INCREMENTAL_ALTER_CONFIGS: incremental_alter_configs.handle,
    ApiKey.DESCRIBE_CLUSTER: describe_cluster.handle,
}

CONTROLLER_ONLY_APIS: tuple[ApiKey, ...] = (
    ApiKey.CONTROLLED_SHUTDOWN,
    ApiKey.CREATE_TOPICS,
    ApiKey.DELETE_TOPICS,
    ApiKey.CREATE_PARTITIONS,
    ApiKey.ELECT_LEADERS,
    ApiKey.ALTER_PARTITION_REASSIGNMENTS,
    ApiKey.LIST_PARTITION_REASSIGNMENTS,
    ApiKey.ALTER_PARTITION,
    ApiKey.ALLOCATE_PRODUCER_IDS,
)
"""The requests that every node except the active controller rejects with NOT_CONTROLLER."""


def handlers_of(context: ClientContext) -> Mapping[int, Handler]:
    """Returns the handlers for wire.server.serve. One of them keeps state, so a node calls this once."""
    return {
        **{key: partial(_handle, handle, context) for key, handle in HANDLERS.items()},
        ApiKey.INIT_PRODUCER_ID: ProducerIds(context).handle,
    }


async def _handle(
    handle: Callable[[ClientContext, Any], Awaitable[Response]], context: ClientContext, request: Any
) -> Response:
    """Runs a handler. Responds with NOT_CONTROLLER if the node has no ZooKeeper session or loses it meanwhile."""
    try:
        return await handle(context, request)
    except NoSessionError, SessionExpiredError:
        return error_response(APIS[request.API_KEY].response, ErrorCode.NOT_CONTROLLER)
