"""Injects faults into Produce requests: returns an error for a partition, or drops the response."""

from __future__ import annotations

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
        errors = holds.produce_errors(partitions)
        response = await handler(_without(request, errors) if errors else request)
        if not isinstance(response, ProduceResponse):
            if errors:  # with acks=0 there is no response, so an error closes the connection, as in Kafka
                raise ConnectionClosedError("a Produce request with acks=0 got an error")
            return None
        if errors:
            for topic, results in zip(request.topic_data, response.responses, strict=True):
                _insert_rejections(topic, results, errors)
        elif holds.loses_produce_response(partitions):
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


def _insert_rejections(topic: TopicProduceData, results: TopicProduceResponse, errors: Mapping[str, str]) -> None:
    """Adds a result for each partition that the broker did not see, at its place in the request."""
    for position, entry in enumerate(topic.partition_data):
        if error := errors.get(f"{topic.name}-{entry.index}"):
            rejection = PartitionProduceResponse(index=entry.index, error_code=ErrorCode[error], base_offset=-1)
            results.partition_responses.insert(position, rejection)
