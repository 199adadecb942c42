"""BrokerModifications: the data of a broker's registration changed."""

from dataclasses import dataclass

from pytest_kcontroller.controller.events.broker_change import BrokerChange
from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.loading import read_brokers
from pytest_kcontroller.controller.term import Term


@dataclass(frozen=True, slots=True)
class BrokerModifications(TermEvent):
    """Applies new endpoints (KafkaController.processBrokerModification). BrokerChange handles a new broker epoch.

    A change of rack alone is ignored. After an address change, Kafka keeps sending to the old address; this controller
    uses the new one.
    """

    broker: int

    name = "BrokerModifications"
    source = "the data of /brokers/ids/ID"
    metric = "LeaderElectionRateAndTimeMs"

    async def process(self, term: Term) -> None:
        known = term.context.brokers.get(self.broker)
        now = (await read_brokers(term, [self.broker])).get(self.broker)
        if known is None and now is not None:  # the registration was unreadable until now
            await BrokerChange().process(term)
        if known is None or now is None or now.epoch != known.epoch:
            return
        if (now.address, now.endpoints) == (known.address, known.endpoints):
            return
        term.channels.move(now)
        term.context.register(now)
        await term.requests.update_metadata(term.context.registered_ids())
