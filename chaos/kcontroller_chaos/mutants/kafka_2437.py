"""KAFKA-2437: a controller stays active after it finds another broker in /controller (before Kafka 0.9)."""

from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.seams import Mutant, unchanged

SEAM = "controller.resign-when-moved"


def stay_active(controller: Controller) -> None:
    if not controller.active:
        unchanged(SEAM)


MUTANT = Mutant(
    name="KAFKA-2437",
    description="A controller does not resign when another node owns /controller, so two are active.",
    source="https://issues.apache.org/jira/browse/KAFKA-2437",
    replacements=((SEAM, stay_active),),
    breaks=("one-controller-after-healing",),
)
