"""Expire: the ZooKeeper session has ended.

In older Kafka, SessionExpirationListener does the work of this event and of RegisterBrokerAndReelect.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.seams import seam

if TYPE_CHECKING:
    from pytest_kcontroller.controller.controller import Controller


@dataclass(frozen=True, slots=True)
class Expire(Event):
    """Resigns and drops the session, then sets `processed` (KafkaController.processExpire)."""

    processed: asyncio.Event = field(default_factory=asyncio.Event)

    name = "Expire"
    source = "the end of the session"
    metric = "ControllerChangeRateAndTimeMs"

    async def handle(self, controller: Controller) -> None:
        end_session(controller)
        self.processed.set()


@seam("controller.end-session")
def end_session(controller: Controller) -> None:
    """Resigns, and stops using the expired session."""
    controller.resign("the session expired")
    controller.leave_session()
