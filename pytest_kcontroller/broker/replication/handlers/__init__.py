"""Handlers for the requests about records: one module per request, each with a `handle` function."""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from pytest_kcontroller.broker.replication.handlers import (
    begin_quorum_epoch,
    fetch,
    list_offsets,
    offset_for_leader_epoch,
    produce,
)
from pytest_kcontroller.broker.replication.manager import ReplicaManager
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import ApiKey
from pytest_kcontroller.wire.server import Handler

HANDLERS: Mapping[ApiKey, Callable[[ReplicaManager, Any], Awaitable[Response | None]]] = {
    ApiKey.PRODUCE: produce.handle,
    ApiKey.FETCH: fetch.handle,
    ApiKey.LIST_OFFSETS: list_offsets.handle,
    ApiKey.OFFSET_FOR_LEADER_EPOCH: offset_for_leader_epoch.handle,
    ApiKey.BEGIN_QUORUM_EPOCH: begin_quorum_epoch.handle,
}


def handlers_of(manager: ReplicaManager) -> Mapping[int, Handler]:
    """Returns the handlers for wire.server.serve."""
    return {key: partial(handle, manager) for key, handle in HANDLERS.items()}
