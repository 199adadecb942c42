"""KAFKA-2300: after one request batch fails halfway, all later batches fail too (before Kafka 0.9)."""

from collections.abc import Iterable, Mapping

from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.model.cluster import Broker
from pytest_kcontroller.seams import Mutant, original, unchanged

RECIPIENTS = "controller.reachable-recipients"
RESIGN = "controller.resign-with-unsent-requests"


def require_all_registered(recipients: Iterable[int], registered: Mapping[int, Broker]) -> list[int]:
    """Fails the whole batch if any recipient is no longer registered."""
    brokers = sorted(recipients)
    if unregistered := [broker for broker in brokers if broker not in registered]:
        raise LookupError(f"broker {unregistered[0]} is not registered")
    unchanged(RECIPIENTS)
    reachable: list[int] = original(RECIPIENTS)(brokers, registered)
    return reachable


async def stay_active(controller: Controller) -> None:
    """Stays active with a half-sent batch, which makes every later batch fail."""
    if controller.term is None or not controller.term.requests.unsent:
        unchanged(RESIGN)


MUTANT = Mutant(
    name="KAFKA-2300",
    description="A dead broker fails a request batch, and every later batch of that controller.",
    source="https://issues.apache.org/jira/browse/KAFKA-2300",
    replacements=((RECIPIENTS, require_all_registered), (RESIGN, stay_active)),
    breaks=("metadata-agrees-after-healing",),
)
