"""UpdateMetadataResponseReceived: a broker has responded to UpdateMetadata."""

import logging
from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import ResponseEvent
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.wire.errors import ErrorCode

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class UpdateMetadataResponseReceived(ResponseEvent):
    """Only logs an error, since a newer controller will update the broker.

    Source: KafkaController.processUpdateMetadataResponseReceived.
    """

    name = "UpdateMetadataResponseReceived"
    source = "an UpdateMetadata response"
    metric = "UpdateMetadataResponseReceivedRateAndTimeMs"

    async def process(self, term: Term) -> None:
        if (error := self.response.error_code) != ErrorCode.NONE:
            _log.error("broker %d rejected UpdateMetadata with error %d", self.broker, error)
