"""Handles replicas that go offline because their broker or log directory has failed."""

from pytest_kcontroller.controller import topic_deletion
from pytest_kcontroller.controller.context import Replicas
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import (
    PartitionState,
    PartitionTransition,
    ReplicaState,
    ReplicaTransition,
)


async def on_replicas_become_offline(term: Term, replicas: Replicas, cause: str) -> None:
    """Elects new leaders, shrinks ISRs and pauses deletions for replicas that the context already shows as offline.

    All brokers get the new list of live brokers even if nothing else changed (KAFKA-13225). Source:
    KafkaController.onReplicasBecomeOffline.
    """
    context = term.context
    leaderless = [
        tp for tp in context.without_live_leader() if context.partition_state(tp) is not PartitionState.NON_EXISTENT
    ]
    await term.partitions.transition(leaderless, PartitionTransition(target=PartitionState.OFFLINE, cause=cause))
    any_elected = await term.partitions.trigger_online(cause)
    kept = {
        broker: remaining for broker, tps in replicas.items() if (remaining := context.excluding_deleted(list(tps)))
    }
    await term.replicas.transition(kept, ReplicaTransition(target=ReplicaState.OFFLINE, cause=cause))
    await topic_deletion.fail_replica_deletion(term, replicas)
    if not kept and not any_elected:
        await term.requests.update_metadata(context.registered_ids())
