"""Reelect: /controller was deleted.

Kafka's watch is ControllerChangeHandler, formerly LeaderChangeListener. Its other event is ControllerChange.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from pytest_kcontroller.controller.events.event import Event

if TYPE_CHECKING:
    from pytest_kcontroller.controller.controller import Controller


@dataclass(frozen=True, slots=True)
class Reelect(Event):
    """Resigns if necessary and runs for election (KafkaController.processReelect)."""

    name = "Reelect"
    source = "/controller is deleted"
    metric = "ControllerChangeRateAndTimeMs"

    async def handle(self, controller: Controller) -> None:
        await controller.resign_if_moved()
        await controller.elect()
