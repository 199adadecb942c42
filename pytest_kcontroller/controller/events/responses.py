"""Maps broker responses to controller events.

Source: kafka.controller.ControllerBrokerRequestBatch (KafkaController's callbacks), 3.9.
"""

from collections.abc import Callable, Mapping
from typing import Any

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.events.event import Event, ResponseEvent
from pytest_kcontroller.controller.events.leader_and_isr_response import LeaderAndIsrResponseReceived
from pytest_kcontroller.controller.events.topic_deletion_stop_replica_response import deletion_response_event
from pytest_kcontroller.controller.events.update_metadata_response import UpdateMetadataResponseReceived
from pytest_kcontroller.wire.messages import ApiKey

EVENTS: Mapping[int, Callable[[int, Any, Any], ResponseEvent]] = {
    ApiKey.LEADER_AND_ISR: LeaderAndIsrResponseReceived,
    ApiKey.UPDATE_METADATA: UpdateMetadataResponseReceived,
}


def event_of_response(context: Context, broker: int, request: Any, response: Any) -> Event | None:
    """Returns the event for a response, or None if it needs none. `context` belongs to the term that sent the request."""
    if request.API_KEY == ApiKey.STOP_REPLICA:
        return deletion_response_event(context, broker, request, response)
    event = EVENTS.get(request.API_KEY)
    return None if event is None else event(broker, request, response)
