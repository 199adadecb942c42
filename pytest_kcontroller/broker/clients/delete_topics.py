"""DeleteTopics: marks topics for deletion, and responds once they have left this broker's metadata cache.

Their deletion has started by then. They stay in ZooKeeper until all replicas are deleted.

Sources: kafka.server.KafkaApis.handleDeleteTopicsRequest, kafka.server.ZkAdminManager.deleteTopics (3.9).
"""

from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.broker.clients.znodes import mark_for_deletion
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC
from pytest_kcontroller.model.topic_names import is_topic_name
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    DeletableTopicResult,
    DeleteTopicsRequest,
    DeleteTopicsResponse,
    DeleteTopicState,
)
from pytest_kcontroller.wire.topic_ids import ZERO_TOPIC_ID
from pytest_kcontroller.zookeeper.znodes import topic_path

FIRST_VERSION_WITH_IDS = 6
"""The first version that can identify topics by id."""

FIRST_VERSION_WITH_DISABLED = 3
"""The first version that has the error TOPIC_DELETION_DISABLED."""


async def handle(context: ClientContext, request: DeleteTopicsRequest) -> DeleteTopicsResponse:
    requested = (
        request.topics
        if request.version >= FIRST_VERSION_WITH_IDS
        else [DeleteTopicState(name=name) for name in request.topic_names]
    )
    results: list[DeletableTopicResult] = []
    marked: dict[str, DeletableTopicResult] = {}
    for topic in requested:
        result = DeletableTopicResult(name=topic.name, topic_id=topic.topic_id, error_code=int(ErrorCode.NONE))
        results.append(result)
        try:
            name = result.name = _resolve_name(context, topic, request.version)
            result.topic_id = context.state.metadata.topic_id(name)
            await _mark(context, name)
            marked[name] = result
        except RejectedError as error:
            _set_error(result, error)
    await context.wait_until(
        lambda: not any(name in context.state.metadata.topics for name in marked), timeout_ms=request.timeout_ms
    )
    for name, result in marked.items():
        if request.timeout_ms <= 0 or name in context.state.metadata.topics:
            _set_error(result, RejectedError(ErrorCode.REQUEST_TIMED_OUT))
    return DeleteTopicsResponse(responses=results)


def _resolve_name(context: ClientContext, requested: DeleteTopicState, version: int) -> str:
    """Validates the request for one topic and returns the topic's name. Raises RejectedError."""
    if not context.active():
        raise RejectedError(ErrorCode.NOT_CONTROLLER)
    if not DELETE_TOPIC.of(context.config):
        error = (
            ErrorCode.TOPIC_DELETION_DISABLED if version >= FIRST_VERSION_WITH_DISABLED else ErrorCode.INVALID_REQUEST
        )
        raise RejectedError(error, "Topic deletion is disabled.")
    if requested.name is None:
        name = context.state.metadata.topic_of_id(requested.topic_id)
        if name is None:
            raise RejectedError(ErrorCode.UNKNOWN_TOPIC_ID, "This server does not host this topic ID.")
        return name
    if requested.topic_id != ZERO_TOPIC_ID:
        raise RejectedError(ErrorCode.INVALID_REQUEST, "Topic name and topic ID can not both be specified.")
    if not is_topic_name(requested.name):
        raise RejectedError(
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"{safe_repr(requested.name)} is not a valid topic name"
        )
    return requested.name


async def _mark(context: ClientContext, name: str) -> None:
    """Creates the deletion marker, unless it exists. Raises RejectedError if the topic does not exist."""
    store = context.session_store()
    if (topic := await store.exists(topic_path(name))) is None:
        raise RejectedError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "This server does not host this topic-partition.")
    await mark_for_deletion(store, name, topic.czxid)


def _set_error(result: DeletableTopicResult, error: RejectedError) -> None:
    result.error_code = int(error.error)
    result.error_message = error.message
