"""IsrChangeNotification: leaders have written ISR changes to ZooKeeper, as before Kafka 2.7 (KIP-497).

Kafka's watch is IsrChangeNotificationHandler, formerly IsrChangeNotificationListener.
"""

from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.notifications import notifications
from pytest_kcontroller.controller.reassignment import complete
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.utils.text import format_item
from pytest_kcontroller.zookeeper.partition_lists import decode_partitions
from pytest_kcontroller.zookeeper.znodes import ISR_CHANGE_NOTIFICATION


@dataclass(frozen=True, slots=True)
class IsrChangeNotification(TermEvent):
    """Rereads the partition states and sends them to all brokers. Source: KafkaController.processIsrChangeNotification."""

    name = "IsrChangeNotification"
    source = "the children of /isr_change_notification"
    metric = "IsrChangeRateAndTimeMs"

    async def process(self, term: Term) -> None:
        context = term.context
        async with notifications(term, ISR_CHANGE_NOTIFICATION, decode_partitions) as notified:
            changed = sorted({tp: None for tps in notified for tp in tps if tp in context.assignments})
            if unknown := [str(tp) for tps in notified for tp in tps if tp not in context.assignments]:
                why = f"ignored partitions that do not exist: {format_item(unknown)}"
                term.skipped.report(ISR_CHANGE_NOTIFICATION, why)
            if changed:
                await term.states.load(changed)
                await term.requests.update_metadata(context.registered_ids(), changed)
                await complete(term, changed)
