"""Finds the leader changes at which Kafka's protocol may lose records, and decides which records each can explain.

Only ZooKeeper's log, the settings, the clients' operations and the faults' declared effects are used, so the same rules
apply to Apache Kafka's brokers.

The causes and their limits are under Lost records in docs/2-other-uses/kafka-records.md.
"""

import sys
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import pairwise

from kcontroller_chaos.analysis.clients.records.damage import Damage, DiskLoss, disk_losses
from kcontroller_chaos.analysis.clients.records.entries import (
    PartitionLedger,
    Sighting,
)
from kcontroller_chaos.analysis.clients.records.settings import Settings, can_delay
from kcontroller_chaos.analysis.clients.records.terms import (
    DELAYED_ISR_REQUEST,
    LAST_REPLICA_LOST_DATA,
    RESTART_DURING_FAILOVER,
    UNCLEAN_ELECTION,
    Leadership,
    Term,
)
from kcontroller_chaos.analysis.facts.changes import (
    Change,
    ControllerChange,
    EpochChange,
    MarkerChange,
    RegistrationChange,
    StateChange,
    TopicChange,
)
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.health.model import step_us, undisturbed
from kcontroller_chaos.analysis.intervals import FOREVER, Stretches
from kcontroller_chaos.analysis.tolerances import CLOCK_SLACK_US
from kcontroller_chaos.checking import (
    Write,
    controller_id,
)
from kcontroller_chaos.effects import DataLoss, Exit, Halt, LogDirOffline, Pause, Starvation
from kcontroller_chaos.history.kraft import eligible_replicas
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import NO_LEADER, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC, MIN_INSYNC_REPLICAS, REPLICA_LAG_TIME_MAX_MS
from pytest_kcontroller.wire.errors import ErrorCode


class _Run:
    """What the partitions of a run share."""

    def __init__(self, history: History) -> None:
        self.faults = attempts(history)
        self.step_us = step_us(history)
        self.settings = Settings(history)
        self.is_kraft = history.is_kraft
        self._undisturbed = undisturbed(self.faults)
        self.max_lag_us = self.settings.static(REPLICA_LAG_TIME_MAX_MS) * 1500 + self.step_us
        """How far a member of the ISR can be behind. The leader checks at intervals of half the limit."""

        self._failovers_us: list[int] = []
        self._controllers: list[tuple[int | None, int]] = []
        """Each node that became the controller, with the time."""
        for change in facts_of(history).changes:
            if isinstance(change, EpochChange) and change.write.epoch > 1:
                self._failovers_us.append(change.write.t_us)
            elif isinstance(change, ControllerChange) and not change.deleted:
                self._controllers.append((controller_id(change.write.data), change.write.t_us))
        self._confined = {fault for fault in self.faults if self._is_confined(fault)}

    def _is_confined(self, fault: FaultPeriod) -> bool:
        """Whether the fault can delay only the partitions that have one of its nodes in the ISR."""
        local = DataLoss, Exit, Halt, LogDirOffline, Pause, Starvation
        return (
            bool(fault.nodes and fault.effects)
            and all(isinstance(effect, local) for effect in fault.effects)
            and not any(node in fault.nodes and t_us <= fault.to_us for node, t_us in self._controllers)
        )

    def done_by(self, begun_us: int) -> int:
        """Returns the time by which a step that began at `begun_us` is complete, whichever nodes it needs."""
        return self._undisturbed.done_by(begun_us, self.step_us)

    def can_shrink(self, isr: tuple[int, ...]) -> Stretches:
        """Returns when nothing keeps a leader from removing a follower from this ISR."""
        return undisturbed(
            fault for fault in self.faults if fault not in self._confined or set(fault.nodes).intersection(isr)
        )

    def known_by(self, written_us: int) -> int:
        """Returns when a leader has learnt of a state. A node that was killed earlier cannot have written that state."""
        faults = (fault for fault in self.faults if can_delay(fault) or fault.applied_us > written_us - CLOCK_SLACK_US)
        return undisturbed(faults).done_by(written_us, self.step_us)

    def is_failing_over(self, t_us: int) -> bool:
        """Whether a new controller may have read the brokers first, before any controller handled a change at `t_us`."""
        done_by = self.done_by
        return any(elected_us <= done_by(t_us) and t_us <= done_by(elected_us) for elected_us in self._failovers_us)


@dataclass(slots=True)
class _Replica:
    """What is known about one replica's log."""

    joined_us: int = -FOREVER
    left_us: int = -FOREVER
    copied_until_us: int = -FOREVER
    damages: list[Damage] = field(default_factory=list)
    """Its losses of data since it last caught up or led."""
    returned_us: int = -FOREVER
    """When it last registered after such a loss."""
    in_isr_by: str | None = None
    """The cause that lets it be in the ISR with these losses, other than being the last member."""


def _rewinds(ledger: PartitionLedger) -> list[Sighting]:
    """Returns the acknowledgements of records that were sent after the previous one, but got no higher offset."""
    acks = sorted(ledger.acknowledgements(), key=lambda ack: ack.t_us)
    return [ack for before, ack in pairwise(acks) if 0 <= ack.offset <= before.offset and before.t_us < ack.sent_us]


class _Partition:
    """Follows the states of one partition, and the losses of its replicas."""

    def __init__(self, tp: TopicPartition, ledger: PartitionLedger, run: _Run) -> None:
        self.leadership = Leadership(rewinds=_rewinds(ledger))
        self._tp = tp
        self._ledger = ledger
        self._run = run
        self._replicas = defaultdict[int, _Replica](_Replica)
        self._assigned: tuple[int, ...] = ()
        self._fewest_replicas = sys.maxsize
        self._state = LeaderAndIsr(leader=NO_LEADER, leader_epoch=-1, isr=(), controller_epoch=-1)
        self.written_us = -FOREVER
        """When the last state was written."""
        self._epoch_us = -FOREVER
        """When its leader epoch began."""
        self.eligible: tuple[int, ...] = ()
        """On Kafka 4, the replicas outside the ISR that a clean election may choose."""

    def assign(self, replicas: tuple[int, ...]) -> None:
        for broker in replicas:
            if broker not in self._assigned and broker not in self._state.isr:
                self._replicas.pop(broker, None)  # its former log was deleted
        self._assigned = replicas
        self._fewest_replicas = min(self._fewest_replicas, len(replicas))

    def damage(self, loss: DiskLoss, t_us: int) -> None:
        """Applies a loss when its broker registers. A controller removes that broker from the ISR, but a new one cannot
        know that it has restarted.
        """
        state = self._state
        broker = loss.node
        replica = self._replicas[broker]
        sent = (produced for produced in self._ledger.produced.values() if produced.sent_us <= loss.until_us)
        damage = Damage(
            loss=loss,
            topic=self._tp.topic,
            settings=self._run.settings,
            joined_us=replica.joined_us,
            newest=self._newest_before(loss),
            written=sum(produced.max_copies for produced in sent),
        )
        if not loss.affects(self._tp) or damage.is_harmless:
            return
        replica.damages.append(damage)
        replica.returned_us = t_us

        unnoticed = broker in state.isr and self._run.is_failing_over(t_us)
        if unnoticed:
            replica.in_isr_by = RESTART_DURING_FAILOVER
        if unnoticed and state.leader == broker:
            cause = self._cause(broker, state.isr)
            term = Term(t_us=t_us, leader=broker, leader_epoch=state.leader_epoch, cause=cause, damages=(damage,))
            self.leadership.terms.append(term)
            self.leadership.diverged.append(term)

    def _newest_before(self, loss: DiskLoss) -> Sighting | None:
        """Returns the latest acknowledged record that the broker certainly had before its loss."""
        in_sync_until_us = FOREVER if loss.node in self._state.isr else self._replicas[loss.node].left_us
        had_until_us = min(loss.fault.asked_us, in_sync_until_us) - CLOCK_SLACK_US
        earlier = (ack for ack in self._ledger.acknowledgements() if ack.t_us < had_until_us)
        had = (ack for ack in earlier if ack.committed or ack.node == loss.node)
        return max(had, key=lambda ack: ack.sent_us, default=None)

    def write(self, state: LeaderAndIsr, t_us: int) -> bool:
        """Applies a partition state. Returns whether the leader shrank the ISR, which keeps the leader epoch."""
        self._replicate(t_us)
        self._check_min_isr(t_us)

        before = self._state
        new_epoch = state.leader_epoch != before.leader_epoch
        former_isr = before.isr if before.leader_epoch >= 0 else state.isr  # nobody joins or leaves in the first state
        if new_epoch and state.leader != NO_LEADER:
            self._elect(state, former_isr, t_us)

        for broker in state.isr:
            if broker not in former_isr:
                self._join(self._replicas[broker], t_us)
        left = [broker for broker in former_isr if broker not in state.isr]
        for broker in left:
            self._replicas[broker].left_us = t_us
            self._replicas[broker].in_isr_by = None

        self._state = state
        self.written_us = t_us
        if new_epoch:
            self._epoch_us = t_us
        return bool(left) and not new_epoch

    def _check_min_isr(self, until_us: int) -> None:
        """Notes if the last state had too small an ISR. Kafka caps the minimum at the number of replicas."""
        minimum = min(self._run.settings.possible(MIN_INSYNC_REPLICAS, self._tp.topic, self.written_us, until_us))
        if self._state.leader != NO_LEADER and len(self._state.isr) < min(minimum, self._fewest_replicas):
            period = self._run.known_by(self.written_us), until_us - CLOCK_SLACK_US
            self.leadership.under_min_isr.append((self._state.leader, period))

    def _replicate(self, until_us: int) -> None:
        """Notes what the followers in the ISR must have copied since the last state was written."""
        leader = self._state.leader
        if leader == NO_LEADER:
            return
        shrinking = self._run.can_shrink(self._state.isr)
        copied_us = shrinking.begun_by(self.written_us, until_us, self._run.max_lag_us)
        for broker in self._state.isr:
            if broker == leader:
                continue
            replica = self._replicas[broker]
            if copied_us is not None:
                replica.copied_until_us = copied_us

            # A damaged replica has caught up once a later record was committed while it was in the ISR.
            since_us = max(self.written_us, replica.returned_us) + CLOCK_SLACK_US
            if replica.damages and self._has_committed(leader, since_us, until_us - CLOCK_SLACK_US):
                replica.damages = []
                replica.in_isr_by = None
                replica.joined_us = until_us

    def _has_committed(self, leader: int, from_us: int, to_us: int) -> bool:
        """Whether a record was both sent and committed by this leader within the period."""
        return any(
            ack.committed and ack.node == leader and from_us < ack.sent_us and ack.t_us < to_us
            for ack in self._ledger.acknowledgements()
        )

    def _elect(self, state: LeaderAndIsr, isr: tuple[int, ...], t_us: int) -> None:
        leader = state.leader
        unclean = leader not in (*isr, *self.eligible)
        forbidden = unclean and not self._run.settings.allows_unclean_election(self._tp.topic, t_us)
        if forbidden:
            cause = None
        elif unclean:
            cause = UNCLEAN_ELECTION
        else:
            cause = self._cause(leader, isr)

        replica = self._replicas[leader]
        term = Term(
            t_us=t_us,
            leader=leader,
            leader_epoch=state.leader_epoch,
            known_us=self._run.done_by(t_us),
            cause=cause,
            forbidden=forbidden,
            in_sync_until_us=replica.left_us,
            copied_until_us=replica.copied_until_us,
            damages=tuple(replica.damages),
        )
        self.leadership.terms.append(term)
        if cause is not None:  # its log is now the reference
            replica.damages = []
            replica.in_isr_by = None

    def _cause(self, broker: int, isr: tuple[int, ...]) -> str | None:
        """Returns why a member of the ISR, or an eligible replica of an empty one, may lead although it has lost data."""
        replica = self._replicas[broker]
        if not replica.damages:
            return None
        return LAST_REPLICA_LOST_DATA if isr in ((broker,), ()) else replica.in_isr_by

    def _join(self, replica: _Replica, t_us: int) -> None:
        """Notes that the replica has joined the ISR.

        A replica that joins has caught up, unless the leader's request is older than its loss of data (KIP-903).
        """
        replica.joined_us = t_us
        replica.damages = [damage for damage in replica.damages if self._may_predate(damage.loss, t_us)]
        replica.in_isr_by = DELAYED_ISR_REQUEST if replica.damages else None

    def _may_predate(self, loss: DiskLoss, t_us: int) -> bool:
        """Whether an ISR change at `t_us` can rest on a fetch from before the loss.

        A new leader epoch fences both, and so does a KRaft controller.
        """
        if self._run.is_kraft or self._epoch_us > loss.until_us + CLOCK_SLACK_US:
            return False
        calm = undisturbed(fault for fault in self._run.faults if fault is not loss.fault)
        return t_us <= calm.done_by(loss.until_us, self._run.step_us)


class Causes:
    """The leadership of each partition that clients used."""

    def __init__(self, history: History, ledgers: Mapping[TopicPartition, PartitionLedger]) -> None:
        self.isr_shrinks = 0
        self.deleted_topics: dict[str, int] = {}
        """The topics whose deletion has begun, with its last step's time. Their records are meant to disappear."""
        run = _Run(history)
        self._run = run
        self.settings = run.settings
        self._ledgers = ledgers
        tree = history.tree or {"brokers": (), "partitions": ()}
        self.live = set(tree["brokers"])
        self.final_states = {TopicPartition(state["topic"], state["partition"]): state for state in tree["partitions"]}
        """The registered brokers and the state of each partition at the end of the run."""
        self._step_us = run.step_us
        self._deletes = run.settings.static(DELETE_TOPIC)
        self._topics: dict[str, list[TopicPartition]] = {}
        for tp in ledgers:
            self._topics.setdefault(tp.topic, []).append(tp)
        self._partitions = {tp: _Partition(tp, ledger, run) for tp, ledger in ledgers.items()}
        self._losses = disk_losses(history)
        self._returned: set[DiskLoss] = set()
        for change in facts_of(history).changes:
            self._apply(change)

    def of(self, tp: TopicPartition) -> Leadership:
        return self._partitions[tp].leadership

    def why_unread(self, tp: TopicPartition) -> str:
        """Returns the reason for the verdict `unknown` of a partition whose final log is not known.

        Kafka's leader also keeps its high watermark below min.insync.replicas (Partition.maybeIncrementLeaderHW, 3.9).
        A reassignment can cause that, because the replica count that caps the minimum includes the adding replicas.
        """
        why = f"the final read of {tp} is missing or incomplete"
        error = self._ledgers[tp].final.error
        if error is None:
            return why

        state = self.final_states.get(tp)
        if error == ErrorCode.OFFSET_NOT_AVAILABLE.name and state is not None:
            t_us = self._ledgers[tp].final.t_us
            minimum = min(len(state["replicas"]), *self.settings.possible(MIN_INSYNC_REPLICAS, tp.topic, t_us, t_us))
            dead = [str(broker) for broker in state["replicas"] if broker not in self.live]
            if dead and len(state["isr"]) < minimum:
                replicas = f"replica {dead[0]} is" if len(dead) == 1 else f"replicas {', '.join(dead)} are"
                return (
                    f"the final read of {tp} failed with {error}, as it does on Kafka: the {replicas} not running, so "
                    f"the ISR {list(state['isr'])} is below min.insync.replicas and the high watermark cannot advance"
                )
        return f"{why}: it failed with {error}"

    def settled_us(self, tp: TopicPartition) -> int:
        """Returns when the brokers knew the partition's last leader and ISR."""
        return self._partitions[tp].written_us + self._step_us

    def _apply(self, change: Change) -> None:
        if isinstance(change, StateChange) and change.state is not None and change.tp in self._partitions:
            partition = self._partitions[change.tp]
            shrank = partition.write(change.state, change.write.t_us)
            if self._run.is_kraft:
                partition.eligible = eligible_replicas(change.write.data)
            if shrank:
                self.isr_shrinks += 1
        elif isinstance(change, RegistrationChange) and change.created:
            self._register(change.broker, change.write)
        elif isinstance(change, MarkerChange) and not change.deleted and self._deletes:
            self.deleted_topics[change.name] = change.write.t_us
        elif isinstance(change, TopicChange) and change.deleted:
            self.deleted_topics[change.name] = change.write.t_us
            for tp in self._topics.get(change.name, ()):  # a new topic of that name starts at leader epoch 0
                self._partitions[tp] = _Partition(tp, self._ledgers[tp], self._run)
        elif isinstance(change, TopicChange):
            for tp in self._topics.get(change.name, ()):
                if tp.partition in change.partitions:
                    self._partitions[tp].assign(change.partitions[tp.partition].replicas)

    def _register(self, broker: int, write: Write) -> None:
        """Applies a broker's losses of data when it registers.

        A broker is damaged at its first registration after the fault began, and at each one until it is healed.
        """
        for loss in self._losses:
            if loss.node != broker or write.zxid <= loss.fault.request["zxid"]:
                continue
            if loss not in self._returned or write.t_us <= loss.fault.end_us + CLOCK_SLACK_US:
                self._returned.add(loss)
                for partition in self._partitions.values():
                    partition.damage(loss, write.t_us)
