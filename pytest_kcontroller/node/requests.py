"""Injects faults into incoming requests: holds or rejects a request before it is handled, or drops its response."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any

from pytest_kcontroller.runtime.holds import REPLY, REQUEST, REQUESTS, Holds
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import (
    APIS,
    ApiKey,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pytest_kcontroller.wire.server import Handler


def with_faults(handlers: Mapping[int, Handler], holds: Holds) -> Mapping[int, Handler]:
    """Returns `handlers` with hold points added for Produce and the APIs in REQUESTS."""
    wrapped = dict(handlers)
    for key, handler in handlers.items():
        api = kafka_api_name(APIS[key].name)
        if api in REQUESTS:
            wrapped[key] = _with_faults(handler, api, holds)
        elif key == ApiKey.PRODUCE:
            wrapped[key] = _with_produce_faults(handler, holds)
    return wrapped


@cache
def kafka_api_name(name: str) -> str:
    """Converts an API key name to Kafka's class name style: LEADER_AND_ISR -> LeaderAndIsr."""
    return "".join(word.capitalize() for word in name.split("_"))


def _with_faults(handler: Handler, api: str, holds: Holds) -> Handler:
    request_point = f"{REQUEST}:{api}"
    reply_point = f"{REPLY}:{api}"

    async def handle(request: Any) -> Response | None:
        """Handles the request. Drops the response by raising ConnectionClosedError, which closes the connection."""
        await holds.reach(request_point)
        response = await handler(request)
        if holds.loses(reply_point):
            raise ConnectionClosedError(f"the response to {api} was dropped")
        return response

    return handle


def _with_produce_faults(handler: Handler, holds: Holds) -> Handler:
    async def handle(request: ProduceRequest) -> Response | None:
        if error := holds.produce_error(_partitions(request)):
            return _rejection(request, ErrorCode[error])
        response = await handler(request)
        if response is not None and holds.loses_produce_response(_partitions(request)):
            raise ConnectionClosedError("the response to Produce was dropped")
        return response

    return handle


def _partitions(request: ProduceRequest) -> Iterator[str]:
    for topic in request.topic_data:
        for entry in topic.partition_data:
            yield f"{topic.name}-{entry.index}"


def _rejection(request: ProduceRequest, code: ErrorCode) -> ProduceResponse:
    """With acks=0 there is no response, so an error closes the connection, as in Kafka."""
    if request.acks == 0:
        raise ConnectionClosedError("a Produce request with acks=0 was rejected")
    topics = []
    for topic in request.topic_data:
        results = [
            PartitionProduceResponse(index=entry.index, error_code=code, base_offset=-1)
            for entry in topic.partition_data
        ]
        topics.append(TopicProduceResponse(name=topic.name, partition_responses=results))
    return ProduceResponse(responses=topics)
