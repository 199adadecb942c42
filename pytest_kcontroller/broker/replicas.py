"""The replicas that a broker hosts: validates and applies controller requests, without I/O or clocks.

Sources: kafka.server.ReplicaManager (becomeLeaderOrFollower, stopReplicas), kafka.cluster.Partition (makeLeader,
makeFollower, handleAlterPartitionUpdate, handleAlterPartitionError), kafka.server.DefaultAlterPartitionManager, all
3.9.
"""

from collections.abc import Callable, Container, Iterable
from dataclasses import replace

from pytest_kcontroller.model.cluster import (
    EPOCH_DURING_DELETE,
    NO_LEADER,
    UNKNOWN_EPOCH,
    TopicPartition,
    is_stale_epoch,
)
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.values import value
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import AlteredPartition, LeaderAndIsrPartitionState, StopReplicaPartitionState

INITIAL_CONTROLLER_EPOCH = 0
"""A broker's first controller epoch: one below the first valid one, so that it accepts any controller."""

NO_LEADER_EPOCH = -1


@value(frozen=True, slots=True, kw_only=True)
class PendingIsr:
    """An ISR change that a leader requests, to replace the state at `partition_epoch`.

    Retries send it unchanged. The response may have been lost, and the controller recognises only an identical retry as
    already applied.
    """

    tp: TopicPartition
    topic_id: str
    leader_epoch: int
    partition_epoch: int
    isr: tuple[int, ...]


@value(frozen=True, slots=True, kw_only=True)
class Replica:
    """This broker's replica of one partition, with the partition's state."""

    tp: TopicPartition
    topic_id: str | None
    leader: int
    leader_epoch: int
    isr: tuple[int, ...]
    partition_epoch: int
    replicas: tuple[int, ...]
    controller_epoch: int
    stopped: bool = False
    """Set by a StopReplica without deletion. The replica keeps its epoch but is inactive."""
    pending: PendingIsr | None = None
    outdated: bool = False
    """The controller rejected an ISR change as stale. Only a new LeaderAndIsr clears this."""
    unconfirmed: tuple[int, ...] = ()
    """The ISR of that stale change. An earlier attempt may have been applied, with its response lost."""
    refused: tuple[int, ...] = ()
    """The followers of the expansions that the controller rejected as ineligible, the latest last."""

    @property
    def maximal_isr(self) -> tuple[int, ...]:
        """The brokers that the controller may count as in sync, with repetitions (KIP-497)."""
        return self.isr + (self.unconfirmed if self.pending is None else self.pending.isr)


Online = Callable[[Replica, int], bool | None]
"""Returns whether a broker's replica of a partition is online, or None if unknown for the current leader epoch."""

OUTDATED_ERRORS = (
    ErrorCode.FENCED_LEADER_EPOCH,
    ErrorCode.INVALID_UPDATE_VERSION,
    ErrorCode.INVALID_REQUEST,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.NEW_LEADER_ELECTED,
)
"""Errors after which a leader waits for the controller's next LeaderAndIsr (Partition.handleAlterPartitionError)."""

WITHDRAWN_ERRORS = (ErrorCode.INELIGIBLE_REPLICA, ErrorCode.OPERATION_NOT_ATTEMPTED)
"""Errors after which a leader drops the ISR change. It requests it again if the follower is still live."""


class Replicas:
    """All replicas on one broker. Mutating methods return what changed, for the history."""

    def __init__(self, broker: int) -> None:
        self._broker = broker
        self.controller_epoch = INITIAL_CONTROLLER_EPOCH
        self._hosted: dict[TopicPartition, Replica] = {}
        self._offline: dict[TopicPartition, None] = {}
        """The partitions in a failed log directory, which stay unusable (Kafka: HostedPartition.Offline)."""
        self._led: dict[TopicPartition, None] = {}
        self._under_replicated: dict[TopicPartition, None] = {}
        """The led partitions whose ISR lacks a replica or has a pending change."""

    def get(self, tp: TopicPartition) -> Replica | None:
        return self._hosted.get(tp)

    def is_unknown(self, tp: TopicPartition) -> bool:
        """Whether the partition is neither hosted nor offline."""
        return tp not in self._hosted and tp not in self._offline

    @property
    def hosted(self) -> tuple[Replica, ...]:
        """All hosted replicas, sorted by partition."""
        return tuple(self._hosted[tp] for tp in sorted(self._hosted))

    @property
    def led(self) -> int:
        """The number of partitions that this broker leads."""
        return len(self._led)

    @property
    def any_under_replicated(self) -> bool:
        """Whether `pending` may find followers to add, or changes to retry."""
        return bool(self._under_replicated)

    def admit(self, *, controller_epoch: int, broker_epoch: int, own_broker_epoch: int) -> ErrorCode:
        """Checks a controller request's broker epoch and controller epoch, and stores the latter if both pass.

        A `broker_epoch` below this broker's own is stale. An unknown (-1) or higher one passes (KIP-380, KAFKA-9965).
        """
        if is_broker_epoch_stale(broker_epoch, own_broker_epoch):
            return ErrorCode.STALE_BROKER_EPOCH
        if controller_epoch < self.controller_epoch:
            return ErrorCode.STALE_CONTROLLER_EPOCH
        self.controller_epoch = controller_epoch
        return ErrorCode.NONE

    def lead_or_follow(
        self,
        tp: TopicPartition,
        topic_id: str | None,
        entry: LeaderAndIsrPartitionState,
        live: Callable[[int], bool],
    ) -> tuple[ErrorCode, Replica | None]:
        """Applies one partition of a LeaderAndIsr. Returns the error code, and the replica if its leader epoch changed.

        If the new leader is not `live`, its address is unknown. The replica then stays unchanged and accepts the same
        request later (ReplicaManager.makeFollowers).
        """
        if tp in self._offline:
            return ErrorCode.KAFKA_STORAGE_ERROR, None
        known = self._hosted.get(tp)
        if known is not None and topic_id and known.topic_id and topic_id != known.topic_id:
            return ErrorCode.INCONSISTENT_TOPIC_ID, None
        epoch = NO_LEADER_EPOCH if known is None else known.leader_epoch
        if known is not None and entry.leader_epoch == epoch and known.topic_id is None and topic_id is not None:
            # The controller sends a newly assigned topic id without a new leader epoch.
            self._host(replace(known, topic_id=topic_id))
            return ErrorCode.NONE, None
        if entry.leader_epoch <= epoch:
            return ErrorCode.STALE_CONTROLLER_EPOCH, None
        if self._broker not in entry.replicas:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, None
        if entry.leader != self._broker and not live(entry.leader):
            if known is None:
                self._host(_without_role(tp, topic_id, entry))
            return ErrorCode.NONE, None
        replica = Replica(
            tp=tp,
            topic_id=topic_id or (None if known is None else known.topic_id),
            leader=entry.leader,
            leader_epoch=entry.leader_epoch,
            isr=entry.isr,
            partition_epoch=entry.partition_epoch,
            replicas=assigned_replicas(known, entry.replicas),
            controller_epoch=entry.controller_epoch,
        )
        self._host(replica)
        return ErrorCode.NONE, replica

    def stop(self, tp: TopicPartition, entry: StopReplicaPartitionState) -> ErrorCode:
        """Applies one partition of a StopReplica. A partition that is not hosted counts as stopped."""
        if tp in self._offline:
            return ErrorCode.KAFKA_STORAGE_ERROR
        known = self._hosted.get(tp)
        if known is None:
            return ErrorCode.NONE
        epoch = entry.leader_epoch
        if epoch not in (EPOCH_DURING_DELETE, NO_LEADER_EPOCH) and is_outdated_stop(epoch, known.leader_epoch):
            return ErrorCode.FENCED_LEADER_EPOCH
        if entry.delete_partition:
            self._forget(tp)
        else:
            self._host(replace(known, stopped=True, pending=None))
        return ErrorCode.NONE

    def go_offline(self, tps: Iterable[TopicPartition]) -> None:
        """Marks replicas that are, or may be, in a failed log directory as offline until the broker restarts."""
        for tp in tps:
            self._forget(tp)
            self._offline[tp] = None

    def _forget(self, tp: TopicPartition) -> None:
        for index in (self._hosted, self._led, self._under_replicated):
            index.pop(tp, None)

    def _host(self, replica: Replica) -> None:
        """Stores a replica and updates the indices. All changes except removal go through here."""
        tp, leads = replica.tp, replica.leader == self._broker and not replica.stopped
        self._hosted[tp] = replica
        for index, belongs in ((self._led, leads), (self._under_replicated, leads and _is_under_replicated(replica))):
            if belongs:
                index[tp] = None
            else:
                index.pop(tp, None)

    # --- ISR changes of led partitions

    def propose(self, tp: TopicPartition, isr: tuple[int, ...]) -> Replica | None:
        """Makes a change of a led partition's ISR pending, and returns the replica. None if it must wait."""
        replica = self._hosted[tp]
        if replica.pending is not None or (pending := _change_to(replica, isr)) is None:
            return None
        self._host(replica := replace(replica, pending=pending))
        return replica

    def pending(
        self,
        live: Callable[[int], bool],
        online: Online | None = None,
        with_offline: Iterable[TopicPartition] = (),
        active: Container[TopicPartition] = (),
        held: Container[int] = (),
    ) -> tuple[PendingIsr, ...]:
        """Returns the ISR changes to send: retries, and expansions by assigned followers that are `live` again.

        The controller removes dead followers, not the leader. With `online`, only replicas known to be online are
        added, and live members known to be offline are removed. Only the partitions in `with_offline` can have those.
        These rules are for idle partitions. The ISR of an `active` partition changes only through `propose`.
        The followers in `held` are not added.
        """
        changes: list[PendingIsr] = []
        for tp in sorted({**self._under_replicated, **{tp: None for tp in with_offline if tp in self._led}}):
            replica = self._hosted[tp]
            pending = replica.pending
            if (
                pending is None
                and tp not in active
                and (pending := _next_isr_change(replica, live, online, held)) is not None
            ):
                self._host(replace(replica, pending=pending))
            if pending is not None:
                changes.append(pending)
        return tuple(changes)

    def complete(self, pending: PendingIsr, result: AlteredPartition) -> Replica | None:
        """Applies the controller's successful result for `pending`. Returns the replica if its state changed."""
        replica = self._waiting_for(pending)
        if replica is None:
            return None
        if result.leader_epoch != replica.leader_epoch or result.partition_epoch < replica.partition_epoch:
            self._host(replace(replica, pending=None, outdated=True, unconfirmed=pending.isr))
            return None
        changed = (result.partition_epoch, result.isr) != (replica.partition_epoch, replica.isr)
        replica = replace(replica, isr=result.isr, partition_epoch=result.partition_epoch, pending=None)
        self._host(replica)
        return replica if changed else None

    def fail(self, pending: PendingIsr, error: int) -> None:
        """Applies the controller's error for `pending`. Only OUTDATED_ERRORS and WITHDRAWN_ERRORS stop the retries."""
        if (replica := self._waiting_for(pending)) is None:
            return
        if error in OUTDATED_ERRORS:
            self._host(replace(replica, pending=None, outdated=True, unconfirmed=pending.isr))
        elif error in WITHDRAWN_ERRORS:
            joining = tuple(r for r in pending.isr if r not in replica.isr)
            refused = tuple(r for r in replica.refused if r not in joining) + joining
            self._host(replace(replica, pending=None, refused=refused))

    def _waiting_for(self, pending: PendingIsr) -> Replica | None:
        """Returns the replica that is still waiting for the result of `pending`, if any."""
        replica = self._hosted.get(pending.tp)
        return replica if replica is not None and replica.pending == pending else None


@seam("broker.is-for-earlier-life")
def is_broker_epoch_stale(broker_epoch: int, own_broker_epoch: int) -> bool:
    """Whether a request has a broker epoch from before this broker's latest registration (KAFKA-7235)."""
    return is_stale_epoch(broker_epoch, own_broker_epoch)


def _without_role(tp: TopicPartition, topic_id: str | None, entry: LeaderAndIsrPartitionState) -> Replica:
    """Returns a replica that has never been a leader or follower."""
    return Replica(
        tp=tp,
        topic_id=topic_id,
        leader=NO_LEADER,
        leader_epoch=NO_LEADER_EPOCH,
        isr=(),
        partition_epoch=UNKNOWN_EPOCH,
        replicas=entry.replicas,
        controller_epoch=entry.controller_epoch,
    )


@seam("broker.assigned-replicas")
def assigned_replicas(known: Replica | None, replicas: tuple[int, ...]) -> tuple[int, ...]:
    """Returns the replicas that may join the ISR: only the currently assigned ones (KAFKA-9672)."""
    return replicas


@seam("broker.is-outdated-stop")
def is_outdated_stop(leader_epoch: int, known: int) -> bool:
    """Whether a StopReplica predates the replica's current assignment to this broker (KAFKA-9539).

    An equal epoch is valid, because a replica that was never in sync is removed without a new one (KAFKA-13972, Kafka
    3.5).
    """
    return leader_epoch < known


def _is_under_replicated(replica: Replica) -> bool:
    """Whether a led partition has a pending ISR change, or a replica outside its ISR."""
    if replica.outdated or replica.topic_id is None:  # AlterPartition names topics by id only
        return False
    return replica.pending is not None or any(member not in replica.isr for member in replica.replicas)


def _next_isr_change(
    replica: Replica, live: Callable[[int], bool], online: Online | None, held: Container[int]
) -> PendingIsr | None:
    candidates = (r for r in replica.replicas if r not in replica.isr and r not in held)
    joining = tuple(r for r in candidates if live(r) and (online is None or online(replica, r)))
    if joining and replica.refused:
        # One ineligible follower fails a whole change. So take turns, as in Kafka, where each fetch adds one follower.
        joining = tuple(r for r in joining if r not in replica.refused) or (min(joining, key=replica.refused.index),)
    leaving = (
        ()
        if online is None
        else tuple(r for r in replica.isr if r != replica.leader and live(r) and online(replica, r) is False)
    )
    if not joining and not leaving:
        return None
    return _change_to(replica, tuple(r for r in replica.isr if r in replica.replicas and r not in leaving) + joining)


def _change_to(replica: Replica, isr: tuple[int, ...]) -> PendingIsr | None:
    if replica.outdated or replica.topic_id is None:  # AlterPartition names topics by id only
        return None
    return PendingIsr(
        tp=replica.tp,
        topic_id=replica.topic_id,
        leader_epoch=replica.leader_epoch,
        partition_epoch=replica.partition_epoch,
        isr=isr,
    )
