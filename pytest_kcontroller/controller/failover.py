"""The failover of a newly elected controller, in Kafka's order (KafkaController.onControllerFailover, 3.9).

Older Kafka calls it as onBecomingLeader. `load` is Kafka's initializeControllerContext.
"""

from pytest_kcontroller.controller import topic_deletion
from pytest_kcontroller.controller.decide.reassignment import stray_replicas
from pytest_kcontroller.controller.events.auto_preferred_replica_leader_election import schedule_first
from pytest_kcontroller.controller.events.replica_leader_election import PreferredReplicaElection
from pytest_kcontroller.controller.events.zk_partition_reassignment import start_requested
from pytest_kcontroller.controller.loading import read_topics, registered_brokers, topic_names
from pytest_kcontroller.controller.notifications import delete_notifications
from pytest_kcontroller.controller.reassignment import resume_at_failover
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.history import ControllerFailover
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.turns import Chunks, Yielder
from pytest_kcontroller.zookeeper.znodes import ISR_CHANGE_NOTIFICATION, LOG_DIR_EVENT_NOTIFICATION


async def fail_over(term: Term) -> None:
    """Loads the cluster state, starts the state machines, and resumes pending work. Store errors propagate."""
    start_us = term.runtime.clock.now_us()
    for parent in (LOG_DIR_EVENT_NOTIFICATION, ISR_CHANGE_NOTIFICATION):
        await delete_notifications(term, parent)
    await term.configs.skip_changes()
    await term.configs.load_default()
    await load(term)
    await topic_deletion.load(term)
    for broker in term.context.brokers.values():
        term.channels.add(broker)
    await start_machines(term)
    await resume_at_failover(term, await start_requested(term))
    await topic_deletion.resume_at_failover(term)
    await PreferredReplicaElection().process(term)
    schedule_first(term)
    term.context.failed_over = True
    term.record(
        ControllerFailover(
            epoch=term.context.epoch,
            partitions=len(term.context.assignments),
            duration_us=term.runtime.clock.now_us() - start_us,
            zxid=term.store.session.last_zxid,
        )
    )


@seam("controller.start-machines")
async def start_machines(term: Term) -> None:
    """Starts the state machines. UpdateMetadata goes first: a broker cannot follow an unknown leader (KAFKA-4443)."""
    await term.requests.update_metadata(term.context.registered_ids())
    await term.replicas.start()
    await term.partitions.start()


async def load(term: Term) -> None:
    """Loads the context from ZooKeeper and sets the watches."""
    context = term.context
    yielder = Yielder()
    for broker in (await registered_brokers(term)).values():
        context.register(broker)
    for topic in await read_topics(term, await topic_names(term)):
        context.add_topic(topic.name, topic.topic_id)
        for tp in context.assign(topic.name, topic.partitions):
            if context.assignments[tp].reassigning:
                context.begin_reassignment(tp)
        await yielder.after(len(topic.partitions))
    await term.states.load(context.partitions())
    context.strays = {
        tp: strays
        async for chunk in Chunks(context.leadership)
        for tp in chunk
        if (strays := stray_replicas(context, tp))
    }
