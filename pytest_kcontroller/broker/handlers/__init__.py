"""Handlers for controller requests: one module per request, each with a `handle` function that never yields.

To add a request, write its module, list it in HANDLERS and add its two schemas to wire/schemas.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from pytest_kcontroller.broker.handlers import leader_and_isr, stop_replica, update_metadata
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import ApiKey
from pytest_kcontroller.wire.server import Handler

HANDLERS: Mapping[ApiKey, Callable[[BrokerState, Any], Awaitable[Response]]] = {
    ApiKey.LEADER_AND_ISR: leader_and_isr.handle,
    ApiKey.STOP_REPLICA: stop_replica.handle,
    ApiKey.UPDATE_METADATA: update_metadata.handle,
}

MIN_VERSIONS: Mapping[int, int] = {ApiKey.LEADER_AND_ISR: 7, ApiKey.STOP_REPLICA: 4, ApiKey.UPDATE_METADATA: 8}
"""The oldest versions that a node accepts. Older ones lack topic ids or StopReplica's leader epoch; the schemas include
them only for stub brokers.
"""


def handlers_of(state: BrokerState) -> Mapping[int, Handler]:
    """Returns the handlers for wire.server.serve."""
    return {key: partial(handle, state) for key, handle in HANDLERS.items()}
