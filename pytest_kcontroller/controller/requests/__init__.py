"""Translates admin client requests into controller events, and their results into responses.

To add a request, write its module and list it in HANDLERS.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from pytest_kcontroller.controller.events.event import RequestEvent
from pytest_kcontroller.controller.requests import (
    alter_partition_reassignments,
    elect_leaders,
    list_partition_reassignments,
)
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import ApiKey

Submit = Callable[[Callable[[Any, asyncio.Future[Any]], RequestEvent], Any], Awaitable[Any]]
"""Enqueues a request as an event of the given class and waits for its result (Controller.submit)."""

HANDLERS: Mapping[ApiKey, Callable[[Submit, Any], Awaitable[Response]]] = {
    ApiKey.ELECT_LEADERS: elect_leaders.handle,
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: alter_partition_reassignments.handle,
    ApiKey.LIST_PARTITION_REASSIGNMENTS: list_partition_reassignments.handle,
}


def handlers_of(submit: Submit) -> Mapping[int, Callable[[Any], Awaitable[Response]]]:
    """Returns the handlers for wire.server.serve."""
    return {int(key): partial(handle, submit) for key, handle in HANDLERS.items()}
