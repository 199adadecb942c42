"""Injects faults into Produce requests: returns an error for a partition, or drops the response."""

from collections.abc import Collection, Mapping
from copy import copy
from dataclasses import replace

from pytest_kcontroller.runtime.holds import Holds
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
    TopicProduceResponse,
)
from pytest_kcontroller.wire.server import Handler


def with_produce_faults(handler: Handler, holds: Holds) -> Handler:
    async def handle(request: ProduceRequest) -> ProduceResponse | None:
        partitions = [f"{topic.name}-{entry.index}" for topic in request.topic_data for entry in topic.partition_data]
        rejected = holds.produce_errors(partitions, appended=False)
        response = await handler(_without(request, rejected) if rejected else request)
        if not isinstance(response, ProduceResponse):  # acks=0, and the handler has appended all that it got
            appended = [partition for partition in partitions if partition not in rejected]
            if holds.produce_errors(appended, appended=True) or rejected:
                raise ConnectionClosedError("a Produce request with acks=0 got an error")  # as in Kafka
            return None

        failed = _fail_appended(response, holds)
        for topic, results in zip(request.topic_data, response.responses, strict=True):
            _insert_rejections(topic, results, rejected)
        if not rejected and not failed and holds.loses_produce_response(partitions):
            raise ConnectionClosedError("the response to Produce was dropped")
        return response

    return handle


def _without(request: ProduceRequest, partitions: Collection[str]) -> ProduceRequest:
    """Returns the rest of the request, in which a topic may have no partition left."""
    rest = copy(request)  # `replace` would lose the version
    rest.topic_data = []
    for topic in request.topic_data:
        kept = [entry for entry in topic.partition_data if f"{topic.name}-{entry.index}" not in partitions]
        rest.topic_data.append(replace(topic, partition_data=kept))
    return rest


def _fail_appended(response: ProduceResponse, holds: Holds) -> bool:
    """Replaces successes with the errors that follow an append, and returns whether it did. The broker's own errors stay."""
    successes = []
    for topic in response.responses:
        for result in topic.partition_responses:
            if result.error_code == ErrorCode.NONE:
                successes.append((f"{topic.name}-{result.index}", result))
    errors = holds.produce_errors([partition for partition, _ in successes], appended=True)
    for partition, result in successes:
        if partition in errors:
            result.error_code = ErrorCode[errors[partition]]
    return bool(errors)


def _insert_rejections(topic: TopicProduceData, results: TopicProduceResponse, errors: Mapping[str, str]) -> None:
    """Adds a result for each partition that the broker did not see, at its place in the request."""
    for position, entry in enumerate(topic.partition_data):
        if error := errors.get(f"{topic.name}-{entry.index}"):
            rejection = PartitionProduceResponse(index=entry.index, error_code=ErrorCode[error], base_offset=-1)
            results.partition_responses.insert(position, rejection)
