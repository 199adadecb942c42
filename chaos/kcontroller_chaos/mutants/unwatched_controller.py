"""The controller misses a deletion of /controller during its failover (Kafka 3.9; no known issue).

The election's watch fires on creation, and is renewed only by ControllerChange after the failover. That event finds no
znode and resigns, but does not run for election. Observed with 3.9.1: /controller was deleted 18 ms after an election,
and there was no controller for a minute, until other brokers started.
"""

from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.seams import Mutant


async def resign_only(controller: Controller) -> None:
    """Does not run for election, and so waits for a deletion that has already happened."""


MUTANT = Mutant(
    name="UNWATCHED-CONTROLLER",
    description="A controller whose /controller is deleted during failover resigns and does not run for election.",
    source="Apache Kafka 3.9.1: kafka.controller.KafkaController.processControllerChange, maybeResign",
    replacements=(("controller.elect-when-gone", resign_only),),
    breaks=("one-controller-after-healing",),
    in_kafka=True,
)
