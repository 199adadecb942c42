"""ISR decisions: validating AlterPartition in Kafka 3.9's order, and removing offline replicas.

Sources: kafka.controller.KafkaController.tryProcessAlterPartition, ZkReplicaStateMachine.doRemoveReplicasFromIsr (3.9).
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import NO_LEADER, LeaderAndIsr, TopicPartition, make_state, next_epoch
from pytest_kcontroller.seams import seam
from pytest_kcontroller.wire.errors import ErrorCode


@dataclass(frozen=True, slots=True, kw_only=True)
class AlterPartitionItem:
    """One partition of an AlterPartition request. `recovering` is as in LeaderAndIsr."""

    leader_epoch: int
    partition_epoch: int
    isr: tuple[int, ...]
    recovering: bool = False


def check_broker(context: Context, broker: int, broker_epoch: int) -> ErrorCode:
    """Checks that the request's broker epoch equals the registered one (KAFKA-7235)."""
    known = context.brokers.get(broker)
    return ErrorCode.NONE if known is not None and known.epoch == broker_epoch else ErrorCode.STALE_BROKER_EPOCH


def check(context: Context, tp: TopicPartition, item: AlterPartitionItem) -> ErrorCode | LeaderAndIsr:
    """Validates one partition. Returns an error or the resulting state, which needs a write only if it has changed."""
    current = context.leadership.get(tp)
    if current is None:
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if item.partition_epoch > current.partition_epoch or item.leader_epoch > current.leader_epoch:
        return ErrorCode.NOT_CONTROLLER  # the leader has newer state, so this controller was replaced (3.4+)
    if item.leader_epoch < current.leader_epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    if (item.isr, item.recovering) == (current.isr, current.recovering):
        return current
    if item.partition_epoch < current.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    if item.recovering and (len(item.isr) > 1 or not current.recovering):
        return ErrorCode.INVALID_REQUEST
    if not item.isr or not all(may_be_in_sync(context, replica) for replica in item.isr):
        return ErrorCode.INELIGIBLE_REPLICA
    if any(member not in current.isr and not _may_join(context, tp, member) for member in item.isr):
        return ErrorCode.INELIGIBLE_REPLICA
    return replace(current, isr=item.isr, recovering=item.recovering, controller_epoch=context.epoch)


def _may_join(context: Context, tp: TopicPartition, replica: int) -> bool:
    """A delayed request can name a replica whose log directory has failed since. Kafka checks only its broker."""
    return is_assigned(context, tp, replica) and tp not in context.failed_on(replica)


@seam("controller.may-be-in-sync")
def may_be_in_sync(context: Context, replica: int) -> bool:
    """Whether a replica may be in an ISR. A dead or shutting-down broker may not (KAFKA-14140)."""
    return context.live(replica)


@seam("controller.is-assigned")
def is_assigned(context: Context, tp: TopicPartition, replica: int) -> bool:
    """Whether the broker is an assigned replica, which it must be to join the ISR (KAFKA-9672).

    Kafka trusts the leader, whose replica list is stale if a controller died while cancelling a reassignment.
    """
    return replica in context.assignments[tp].replicas


def without(
    context: Context, states: Mapping[TopicPartition, LeaderAndIsr], broker: int
) -> dict[TopicPartition, LeaderAndIsr]:
    """Returns the new states of the partitions that have `broker` in their ISR, after removing it.

    Each keeps the partition epoch that it replaces. A leader that is not an assigned replica loses leadership if it
    drops out of the ISR too. Kafka keeps such a member in the ISR, so it only has to check `broker`.
    """
    assignments = context.assignments
    return {
        tp: make_state(
            leader=state.leader if _keeps_leadership(state.leader, broker, new_isr, replicas) else NO_LEADER,
            leader_epoch=next_epoch(state.leader_epoch),
            isr=new_isr,
            controller_epoch=context.epoch,
            partition_epoch=state.partition_epoch,
            recovering=state.recovering,
        )
        for tp, state in states.items()
        if broker in state.isr
        for replicas in (assignments[tp].replicas if tp in assignments else (),)
        for new_isr in (isr_without(state.isr, broker, replicas),)
    }


def _keeps_leadership(leader: int, removed: int, new_isr: tuple[int, ...], replicas: tuple[int, ...]) -> bool:
    return leader != removed and (leader in new_isr or leader in replicas)


@seam("controller.isr-without")
def isr_without(isr: tuple[int, ...], broker: int, replicas: tuple[int, ...]) -> tuple[int, ...]:
    """Returns the ISR without `broker`. The last member stays, or no clean election would be possible (KAFKA-5083).

    If a controller dies while cancelling a reassignment, the ISR may have members that are not assigned replicas. They
    cannot lead, so they do not count. Kafka counts them, and the partition stays offline permanently.
    """
    new_isr = tuple(r for r in isr if r != broker)
    if broker in replicas and not any(r in replicas for r in new_isr):
        return (broker,)
    return new_isr or isr


@seam("controller.told-of-removal")
def recipients_of_removal(replicas: tuple[int, ...], broker: int, state: LeaderAndIsr) -> list[int]:
    """Returns the brokers to notify of the smaller ISR and new leader epoch: all other replicas (KAFKA-1188)."""
    return [r for r in replicas if r != broker]
