"""RegisterBrokerAndReelect: the node has a new ZooKeeper session."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.seams import seam

if TYPE_CHECKING:
    from pytest_kcontroller.controller.controller import Controller


@dataclass(frozen=True, slots=True)
class RegisterBrokerAndReelect(Event):
    """Runs for election; the node has already registered (KafkaController.processRegisterBrokerAndReelect)."""

    name = "RegisterBrokerAndReelect"
    source = "a new session, in which the broker is registered"
    metric = "ControllerChangeRateAndTimeMs"

    async def handle(self, controller: Controller) -> None:
        await controller.resign_if_moved()
        await controller.elect()


@seam("controller.announce-session")
def announce_session(controller: Controller) -> None:
    """Enqueues one event for the new session, however many sessions expired before it (KAFKA-4229)."""
    controller.put(RegisterBrokerAndReelect())
