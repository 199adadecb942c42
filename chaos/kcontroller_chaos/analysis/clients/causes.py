"""Finds the leader changes at which Kafka's protocol may lose records, and decides which records each can explain.

Only ZooKeeper's log, the settings, the clients' operations and the faults' declared effects are used, so the same rules
apply to Apache Kafka's brokers.

The causes and their limits are under Lost records in docs/invariants.md.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import pairwise

from kcontroller_chaos.analysis.clients.damage import Damage, DiskLoss, disk_losses
from kcontroller_chaos.analysis.clients.ledger import PartitionLedger
from kcontroller_chaos.analysis.clients.settings import Settings, can_delay
from kcontroller_chaos.analysis.clients.terms import (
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
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import NO_LEADER, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC, MIN_INSYNC_REPLICAS, REPLICA_LAG_TIME_MAX_MS
from pytest_kcontroller.wire.errors import ErrorCode


class _Run:
    """What the partitions of a run share."""

    def __init__(self, history: History) -> None:
        self.faults = attempts(history)
        self.step_us = step_us(history)
        self.settings, self._undisturbed = Settings(history), undisturbed(self.faults)
        self.max_lag_us = self.settings.static(REPLICA_LAG_TIME_MAX_MS) * 1500 + self.step_us
        """How far a member of the ISR can be behind. The leader checks at intervals of half the limit."""
        changes = facts_of(history).changes
        self._failovers_us = [one.write.t_us for one in changes if isinstance(one, EpochChange) and one.write.epoch > 1]
        claims = (one.write for one in changes if isinstance(one, ControllerChange) and not one.deleted)
        self._controllers = [(controller_id(write.data), write.t_us) for write in claims]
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
        return undisturbed(one for one in self.faults if one not in self._confined or set(one.nodes).intersection(isr))

    def known_by(self, written_us: int) -> int:
        """Returns when a leader has learnt of a state. A node that was killed earlier cannot have written that state."""
        faults = (one for one in self.faults if can_delay(one) or one.applied_us > written_us - CLOCK_SLACK_US)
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


class _Partition:
    """Follows the states of one partition, and the losses of its replicas."""

    def __init__(self, tp: TopicPartition, ledger: PartitionLedger, run: _Run) -> None:
        pairs = pairwise(sorted(ledger.acknowledgements(), key=lambda one: one.t_us))
        rewinds = [one for before, one in pairs if 0 <= one.offset <= before.offset and before.t_us < one.sent_us]
        self.leadership = Leadership(rewinds=rewinds)
        self._tp = tp
        self._ledger = ledger
        self._run = run
        self._replicas = defaultdict[int, _Replica](_Replica)
        self._assigned: tuple[int, ...] = ()
        self._fewest_replicas = sys.maxsize
        self._state = LeaderAndIsr(leader=NO_LEADER, leader_epoch=-1, isr=(), controller_epoch=-1)
        self.written_us = self._epoch_us = -FOREVER

    def assign(self, replicas: tuple[int, ...]) -> None:
        for broker in replicas:
            if broker not in self._assigned and broker not in self._state.isr:
                self._replicas.pop(broker, None)  # its former log was deleted
        self._assigned, self._fewest_replicas = replicas, min(self._fewest_replicas, len(replicas))

    def damage(self, loss: DiskLoss, t_us: int) -> None:
        """Applies a loss when its broker registers. A controller removes that broker from the ISR, but a new one cannot
        know that it has restarted.
        """
        state = self._state
        broker = loss.node
        replica = self._replicas[loss.node]
        had_until_us = min(loss.fault.asked_us, FOREVER if broker in state.isr else replica.left_us) - CLOCK_SLACK_US
        had = (one for one in self._ledger.acknowledgements() if one.committed or one.node == broker)
        damage = Damage(
            loss=loss,
            topic=self._tp.topic,
            settings=self._run.settings,
            joined_us=replica.joined_us,
            newest=max((one for one in had if one.t_us < had_until_us), key=lambda one: one.sent_us, default=None),
            written=sum(one.max_copies for one in self._ledger.produced.values() if one.sent_us <= loss.until_us),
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

    def write(self, state: LeaderAndIsr, t_us: int) -> bool:
        """Applies a partition state. Returns whether the leader shrank the ISR, which keeps the leader epoch."""
        self._replicate(t_us)
        self._check_min_isr(t_us)
        before = self._state
        new_epoch = state.leader_epoch != self._state.leader_epoch
        isr = before.isr if before.leader_epoch >= 0 else state.isr
        if new_epoch and state.leader != NO_LEADER:
            self._elect(state, isr, t_us)
        for broker in state.isr:
            if broker not in isr:
                self._join(self._replicas[broker], t_us)
        left = [broker for broker in isr if broker not in state.isr]
        for broker in left:
            self._replicas[broker].left_us = t_us
            self._replicas[broker].in_isr_by = None
        self._state, self.written_us, self._epoch_us = state, t_us, t_us if new_epoch else self._epoch_us
        return bool(left) and not new_epoch

    def _check_min_isr(self, until_us: int) -> None:
        """Notes if the last state had too small an ISR. Kafka caps the minimum at the number of replicas."""
        minimum = min(self._run.settings.possible(MIN_INSYNC_REPLICAS, self._tp.topic, self.written_us, until_us))
        if self._state.leader != NO_LEADER and len(self._state.isr) < min(minimum, self._fewest_replicas):
            period = self._run.known_by(self.written_us), until_us - CLOCK_SLACK_US
            self.leadership.under_min_isr.append((self._state.leader, period))

    def _replicate(self, until_us: int) -> None:
        """Notes what the followers in the ISR must have copied since the last state was written."""
        if (leader := self._state.leader) == NO_LEADER:
            return
        shrinking = self._run.can_shrink(self._state.isr)
        copied_us = shrinking.begun_by(self.written_us, until_us, self._run.max_lag_us)
        for replica in (self._replicas[broker] for broker in self._state.isr if broker != leader):
            if copied_us is not None:
                replica.copied_until_us = copied_us
            since_us = max(self.written_us, replica.returned_us) + CLOCK_SLACK_US
            if replica.damages and any(
                one.committed and one.node == leader and since_us < one.sent_us and one.t_us < until_us - CLOCK_SLACK_US
                for one in self._ledger.acknowledgements()
            ):
                replica.damages = []
                replica.in_isr_by = None
                replica.joined_us = until_us

    def _elect(self, state: LeaderAndIsr, isr: tuple[int, ...], t_us: int) -> None:
        leader = state.leader
        replica = self._replicas[state.leader]
        unclean = leader not in isr
        forbidden = unclean and not self._run.settings.allows_unclean_election(self._tp.topic, t_us)
        cause = None if forbidden else UNCLEAN_ELECTION if unclean else self._cause(leader, isr)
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
        """Returns why a member of the ISR may lead although it has lost data."""
        replica = self._replicas[broker]
        if not replica.damages:
            return None
        return LAST_REPLICA_LOST_DATA if isr == (broker,) else replica.in_isr_by

    def _join(self, replica: _Replica, t_us: int) -> None:
        """A replica that joins has caught up, unless the leader's request is older than its loss of data (KIP-903)."""
        replica.joined_us = t_us
        replica.damages = [one for one in replica.damages if self._may_predate(one.loss, t_us)]
        replica.in_isr_by = DELAYED_ISR_REQUEST if replica.damages else None

    def _may_predate(self, loss: DiskLoss, t_us: int) -> bool:
        """Whether an ISR change at `t_us` can rest on a fetch from before the loss. A new leader epoch fences both."""
        others = undisturbed(fault for fault in self._run.faults if fault is not loss.fault)
        return self._epoch_us <= loss.until_us + CLOCK_SLACK_US and t_us <= others.done_by(
            loss.until_us, self._run.step_us
        )


class Causes:
    """The leadership of each partition that clients used."""

    def __init__(self, history: History, ledgers: Mapping[TopicPartition, PartitionLedger]) -> None:
        self.isr_shrinks = 0
        self.deleted_topics: dict[str, int] = {}
        """The topics whose deletion has begun, with its last step's time. Their records are meant to disappear."""
        run = self._run = _Run(history)
        self.settings = run.settings
        self._ledgers = ledgers
        tree = history.tree or {"brokers": (), "partitions": ()}
        self.live = set(tree["brokers"])
        self.final_states = {TopicPartition(one["topic"], one["partition"]): one for one in tree["partitions"]}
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
        if error == ErrorCode.OFFSET_NOT_AVAILABLE.name and (state := self.final_states.get(tp)) is not None:
            t_us = self._ledgers[tp].final.t_us
            minimum = min(len(state["replicas"]), *self.settings.possible(MIN_INSYNC_REPLICAS, tp.topic, t_us, t_us))
            dead = [str(one) for one in state["replicas"] if one not in self.live]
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
            self.isr_shrinks += self._partitions[change.tp].write(change.state, change.write.t_us)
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
        """A broker is damaged at its first registration after the fault began, and at each one until it is healed."""
        for loss in self._losses:
            if loss.node != broker or write.zxid <= loss.fault.request["zxid"]:
                continue
            if loss not in self._returned or write.t_us <= loss.fault.end_us + CLOCK_SLACK_US:
                self._returned.add(loss)
                for partition in self._partitions.values():
                    partition.damage(loss, write.t_us)
