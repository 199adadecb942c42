"""Finds the leader changes at which Kafka's protocol may lose records, and decides which records each can explain.

Only ZooKeeper's log and the injected faults are used, so the same rules apply to Apache Kafka's brokers.

If another record took the offset, an event after that record's leader epoch explains nothing. A record with several
causes counts under the earliest of `unclean-election` and `last-replica-lost-data`, or else under `acks-below-all`. Any
other loss is `unexplained` and violates an invariant, even in a run that also has an unclean election.

- If a leader loses its data during a controller failover, it may keep its leader epoch, and its followers diverge
  unnoticed. Once another broker leads, `last-replica-lost-data` explains any record up to that epoch.
- If no record was acknowledged, as with `acks = 0`, the record invariants are "unknown" unless one is violated.
- If a final read is missing or incomplete, the invariants that need it are "unknown", and that partition's records do
  not count as lost.
- The final log includes the leader's records above the high watermark.
- The records of a topic that is deleted during the run are neither counted nor compared with a final log.
- A `power_failure` counts as a cause even with `flush.messages = 1`. To fail a run on such a loss, set
  `max_records_lost = 0`.
- A plugin's fault that destroys data is not a known cause. Accept its loss with an `[[expected]]` entry.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from typing import Any

from kcontroller_chaos.analysis.faults import applied_faults
from kcontroller_chaos.checking import WRITES, accepted, assigned_replicas, is_topic, partition_state, terms
from kcontroller_chaos.effects import DataLoss
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.zookeeper.znodes import BROKER_IDS, DELETE_TOPICS, broker_of, parse_state_path

ACKS_BELOW_ALL = "acks-below-all"
UNCLEAN_ELECTION = "unclean-election"
LAST_REPLICA_LOST_DATA = "last-replica-lost-data"
UNEXPLAINED = "unexplained"

CLOCK_SLACK_US = 50_000
"""How far the time of a transaction may be off, compared with the time of a client operation."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Sighting:
    """A broker's statement that a record is in the log: an acknowledgement, or a response to a consumer."""

    t_us: int
    node: int | None
    leader_epoch: int
    """At most the epoch in which the broker made the statement; -1 if it is not known."""
    sent_us: int
    """When the record was produced."""
    committed: bool = True
    """False for an acknowledgement with acks=1, which promises nothing about the followers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Term:
    """One leader epoch of a partition, or the part of it that followed a restart of the leader with lost data."""

    t_us: int
    leader: int
    leader_epoch: int
    unclean: bool = False
    in_sync_until_us: float = -inf
    """When the leader of an unclean election had left the ISR. It has every record that was committed before."""
    lost_data_us: int | None = None
    """When the leader came back from a fault that loses data, if it has not caught up with another leader since."""

    def cause(self, seen: Sighting) -> str | None:
        """Returns why this leader may lack even a committed record, or None if it must have the record."""
        if self.unclean:
            missed = seen.t_us > self.in_sync_until_us - CLOCK_SLACK_US
            return UNCLEAN_ELECTION if missed and self.leader_epoch > seen.leader_epoch else None
        if self.lost_data_us is None or self.leader_epoch < seen.leader_epoch:
            return None
        return LAST_REPLICA_LOST_DATA if seen.sent_us <= self.lost_data_us else None


@dataclass(slots=True)
class Leadership:
    """The leaders of one partition, in order."""

    terms: list[Term] = field(default_factory=list)
    diverged: list[Term] = field(default_factory=list)
    """The terms in which a leader had lost data and kept its epoch. Followers cannot detect that: they keep their old
    records, and never fetch the new ones at those offsets.
    """

    def epoch_at(self, seen: Sighting) -> int:
        """Returns the latest epoch in which the broker can have made the statement."""
        led = (term for term in self.terms if seen.node in (None, term.leader))
        epochs = (term.leader_epoch for term in led if term.t_us <= seen.t_us + CLOCK_SLACK_US)
        return max(seen.leader_epoch, max(epochs, default=-1))

    def explain(self, seen: Sighting, replaced_in: int | None = None) -> str:
        """Returns why the record may be gone, or `UNEXPLAINED`.

        `replaced_in` is the leader epoch of the record that took its offset. The leader of that epoch already lacked the
        record, so later terms explain nothing. That does not follow if the other record is the older one.
        """
        bound = inf if replaced_in is None or replaced_in < self.epoch_at(seen) else replaced_in
        candidates = [term for term in self.terms if term.leader_epoch <= bound]
        if cause := next(filter(None, (term.cause(seen) for term in candidates)), None):
            return cause
        if any(seen.leader_epoch <= term.leader_epoch and self._moved_after(term) for term in self.diverged):
            return LAST_REPLICA_LOST_DATA
        moved = any(term.leader_epoch > seen.leader_epoch and term.leader != seen.node for term in candidates)
        return ACKS_BELOW_ALL if moved and not seen.committed else UNEXPLAINED

    def _moved_after(self, earlier: Term) -> bool:
        return any(term.leader_epoch > earlier.leader_epoch and term.leader != earlier.leader for term in self.terms)


@dataclass(slots=True)
class _Replicas:
    """What is known about the logs of one partition's replicas."""

    leadership: Leadership = field(default_factory=Leadership)
    assigned: list[int] = field(default_factory=list)
    state: dict[str, Any] | None = None
    left_isr_us: dict[int, int] = field(default_factory=dict)
    damaged_us: dict[int, int] = field(default_factory=dict)
    """Broker -> when it came back from a fault that loses data. It stays here until it joins the ISR or leads."""
    restarted: tuple[Term, int] | None = None
    """A leader that came back damaged before the controller replaced it, and the controller epoch of its fault."""

    def assign(self, replicas: list[int]) -> None:
        for broker in replicas:
            if broker not in self.assigned:
                self.left_isr_us.pop(broker, None)  # its former log was deleted
        self.assigned = replicas

    def damage(self, broker: int, t_us: int, controller_epoch: int) -> None:
        self.damaged_us[broker] = t_us
        if self.state is not None and self.state["leader"] == broker:
            term = Term(t_us=t_us, leader=broker, leader_epoch=self.state["leader_epoch"], lost_data_us=t_us)
            self.restarted = term, controller_epoch

    def resolve_restart(self, controller_epoch: int | None) -> None:
        """A controller always notices a restart and replaces the leader. A successor that took over meanwhile may not."""
        if self.restarted is not None and self.restarted[1] != controller_epoch:
            self.leadership.terms.append(self.restarted[0])
            self.leadership.diverged.append(self.restarted[0])
        self.restarted = None

    def write(self, state: dict[str, Any], t_us: int) -> bool:
        """Applies a partition state. Returns whether the leader shrank the ISR, which keeps the leader epoch."""
        self.resolve_restart(state["controller_epoch"])
        before, self.state = self.state or {**state, "leader_epoch": -1}, state
        leader, new_epoch = state["leader"], state["leader_epoch"] != before["leader_epoch"]
        if new_epoch and leader != NO_LEADER:
            lost_data_us = self.damaged_us.pop(leader, None)
            term = Term(
                t_us=t_us,
                leader=leader,
                leader_epoch=state["leader_epoch"],
                unclean=leader not in before["isr"],
                in_sync_until_us=self.left_isr_us.get(leader, -inf) if lost_data_us is None else -inf,
                lost_data_us=lost_data_us,
            )
            self.leadership.terms.append(term)
        for broker in state["isr"]:
            if broker not in before["isr"]:
                self.damaged_us.pop(broker, None)
        left = [broker for broker in before["isr"] if broker not in state["isr"]]
        self.left_isr_us |= dict.fromkeys(left, t_us)
        return bool(left) and not new_epoch


@dataclass(slots=True)
class _DataLoss:
    """A fault that may have taken data from a broker."""

    node: int
    after_zxid: int
    healed_us: float
    controller_epoch: int = 0
    returned: bool = False


class Causes:
    """The leadership of every partition of `topics`."""

    def __init__(self, history: History, topics: frozenset[str]) -> None:
        self.isr_shrinks = 0
        self.deleted_topics: set[str] = set()
        """The topics whose deletion was requested. Their records are meant to disappear."""
        self._topics = topics
        self._partitions = defaultdict[TopicPartition, _Replicas](_Replicas)
        self._faults = _data_losses(history)
        for txn, controller_epoch, _ in terms(history):
            for fault in self._faults:
                if txn["zxid"] <= fault.after_zxid:
                    fault.controller_epoch = controller_epoch
            for op in accepted(txn):
                self._apply(op, txn)
        for replicas in self._partitions.values():
            replicas.resolve_restart(None)

    def of(self, tp: TopicPartition) -> Leadership:
        return self._partitions[tp].leadership

    def _apply(self, op: Event, txn: Event) -> None:
        path, written = op["path"], op["type"] in WRITES
        parent, _, name = path.rpartition("/")
        if parent == BROKER_IDS and written and op["type"] != "set":
            self._register(broker_of(name), txn)
        elif (parent == DELETE_TOPICS and written) or (is_topic(path) and not written):
            self.deleted_topics.add(name)
        elif is_topic(path) and name in self._topics:
            for number, replicas in assigned_replicas(op["data"]).items():
                self._partitions[TopicPartition(name, number)].assign(replicas)
        elif written and (tp := parse_state_path(path)) is not None and tp.topic in self._topics:
            state = partition_state(op["data"])
            self.isr_shrinks += state is not None and self._partitions[tp].write(state, txn["t_us"])

    def _register(self, broker: int | None, txn: Event) -> None:
        """A broker is damaged at its first registration after the fault began, and at each one until it is healed."""
        for fault in self._faults:
            if fault.node != broker or txn["zxid"] <= fault.after_zxid:
                continue
            if not fault.returned or txn["t_us"] <= fault.healed_us + CLOCK_SLACK_US:
                fault.returned = True
                for replicas in self._partitions.values():
                    replicas.damage(fault.node, txn["t_us"], fault.controller_epoch)


def _data_losses(history: History) -> list[_DataLoss]:
    return [
        _DataLoss(node, fault.request["zxid"], fault.end_us)
        for fault in applied_faults(history)
        if fault.has(DataLoss)
        for node in fault.nodes
    ]
