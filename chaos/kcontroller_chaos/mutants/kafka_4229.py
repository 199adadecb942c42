"""KAFKA-4229: after several session expiries, a second callback ends the term that the first began (before Kafka 0.11).

Each expiry queued its own callback, and all of them ran in the final session.
"""

from dataclasses import dataclass
from weakref import WeakKeyDictionary

from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.controller.events.register_broker_and_reelect import RegisterBrokerAndReelect
from pytest_kcontroller.seams import Mutant, original, unchanged

END = "controller.end-session"
ANNOUNCE = "controller.announce-session"

_expired: WeakKeyDictionary[Controller, int] = WeakKeyDictionary()
"""Controller -> the number of its sessions that have expired since the last callback."""


def count_expiry(controller: Controller) -> None:
    _expired[controller] = _expired.get(controller, 0) + 1
    original(END)(controller)
    unchanged(END)


def one_callback_per_expiry(controller: Controller) -> None:
    callbacks = max(1, _expired.pop(controller, 0))
    if callbacks == 1:
        unchanged(ANNOUNCE)
    for _ in range(callbacks):
        controller.put(ResignAndElect())


@dataclass(frozen=True, slots=True)
class ResignAndElect(Event):
    """The old expiry callback. After resigning, it finds its own id in /controller and stops, so no node is active."""

    name = RegisterBrokerAndReelect.name
    metric = RegisterBrokerAndReelect.metric

    async def handle(self, controller: Controller) -> None:
        if controller.active:
            controller.resign("there is a new session")
        else:
            await controller.resign_if_moved()
            await controller.elect()


MUTANT = Mutant(
    name="KAFKA-4229",
    description="After two session expiries in a row, a node resigns right after its election but keeps /controller.",
    source="https://issues.apache.org/jira/browse/KAFKA-4229",
    replacements=(
        (END, count_expiry),
        (ANNOUNCE, one_callback_per_expiry),
    ),
    breaks=("one-controller-after-healing",),
)
