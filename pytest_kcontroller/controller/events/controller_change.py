"""ControllerChange: /controller was created or changed."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.seams import seam

if TYPE_CHECKING:
    from pytest_kcontroller.controller.controller import Controller


@dataclass(frozen=True, slots=True)
class ControllerChange(Event):
    """Resigns unless this session owns /controller (KafkaController.processControllerChange)."""

    name = "ControllerChange"
    source = "/controller is created or changed"
    metric = "ControllerChangeRateAndTimeMs"

    async def handle(self, controller: Controller) -> None:
        if await controller.resign_if_moved() == "none":
            await elect_if_deleted(controller)


@seam("controller.elect-when-gone")
async def elect_if_deleted(controller: Controller) -> None:
    """Runs for election if /controller was deleted before the watch was renewed; no other event reports that."""
    await controller.elect_again()
