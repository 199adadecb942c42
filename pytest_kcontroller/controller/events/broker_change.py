"""BrokerChange: the children of /brokers/ids changed. Handles new, bounced and dead brokers, in that order.

Kafka's watch is BrokerChangeHandler, formerly BrokerChangeListener.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pytest_kcontroller.controller import topic_deletion
from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.loading import registered_brokers
from pytest_kcontroller.controller.offline import on_replicas_become_offline
from pytest_kcontroller.controller.reassignment import resume_for_brokers
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import ReplicaState, ReplicaTransition
from pytest_kcontroller.model.cluster import Broker
from pytest_kcontroller.seams import seam

CAUSE = "BrokerChange"


@dataclass(frozen=True, slots=True)
class BrokerChange(TermEvent):
    """Compares the registered brokers with the cached ones (KafkaController.processBrokerChange)."""

    name = CAUSE
    source = "the children of /brokers/ids"
    metric = "LeaderElectionRateAndTimeMs"

    async def process(self, term: Term) -> None:
        before = dict(term.context.brokers)
        now = await registered_brokers(term)
        new = [broker for id_, broker in now.items() if id_ not in before]
        bounced = [now[id_] for id_ in bounced_brokers(before, now)]
        dead = [id_ for id_ in sorted(before) if id_ not in now]
        for id_ in (*(broker.id for broker in bounced), *dead):
            term.channels.remove(id_)
        for broker in (*new, *bounced):
            term.channels.add(broker)
        if new:
            await on_broker_startup(term, new)
        if bounced:
            await on_broker_failure(term, [broker.id for broker in bounced])
            await on_broker_startup(term, bounced)
        if dead:
            await on_broker_failure(term, dead)


async def on_broker_startup(term: Term, brokers: Sequence[Broker]) -> None:
    """Brings new brokers' replicas online and resumes work that waited for them (KafkaController.onBrokerStartup)."""
    context = term.context
    requests = term.requests
    new = [broker.id for broker in brokers]
    for broker in brokers:
        context.register(broker)
    await requests.update_metadata(id_ for id_ in context.registered_ids() if id_ not in new)
    await requests.update_metadata(new, context.excluding_deleted(list(context.leadership)))
    online = ReplicaTransition(target=ReplicaState.ONLINE, cause=CAUSE)
    await term.replicas.transition(context.replicas_on(new), online)
    await term.partitions.trigger_online(CAUSE)
    await resume_for_brokers(term, new)
    await topic_deletion.resume_for_brokers(term, new)


async def on_broker_failure(term: Term, brokers: Sequence[int]) -> None:
    """Unregisters brokers and takes their replicas offline (KafkaController.onBrokerFailure)."""
    for broker in brokers:
        term.context.unregister(broker)
    await on_replicas_become_offline(term, term.context.replicas_on(brokers), CAUSE)


@seam("controller.bounced-brokers")
def bounced_brokers(before: Mapping[int, Broker], now: Mapping[int, Broker]) -> list[int]:
    """Returns the brokers that registered again between two reads, and so may have lost their state (KAFKA-7235)."""
    return [b for b in sorted(now) if b in before and now[b].epoch > before[b].epoch]
