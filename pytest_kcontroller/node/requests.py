"""Injects faults into incoming requests: holds a request before it is handled, or drops its response."""

from collections.abc import Mapping
from functools import cache
from typing import Any

from pytest_kcontroller.node.produce_faults import with_produce_faults
from pytest_kcontroller.runtime.holds import REPLY, REQUEST, REQUESTS, Holds
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import APIS, ApiKey
from pytest_kcontroller.wire.server import Handler


def with_faults(handlers: Mapping[int, Handler], holds: Holds) -> Mapping[int, Handler]:
    """Returns `handlers` with hold points added for Produce and the APIs in REQUESTS."""
    wrapped = dict(handlers)
    for key, handler in handlers.items():
        api = kafka_api_name(APIS[key].name)
        if api in REQUESTS:
            wrapped[key] = _with_faults(handler, api, holds)
        elif key == ApiKey.PRODUCE:
            wrapped[key] = with_produce_faults(handler, holds)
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
