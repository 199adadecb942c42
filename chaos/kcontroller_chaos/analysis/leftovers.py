"""Leftovers: the replicas that rightly outlive their topic, because their brokers were never told to delete them.

A reassignment sends the deletion of a removed replica once, and does not wait for it. A fault or a failover can
therefore keep it from the broker, and a tool that edits or deletes the topic's znode sends none. If the topic is created
again, the broker rejects it with INCONSISTENT_TOPIC_ID, as Kafka's brokers do.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Set
from functools import cached_property, lru_cache
from typing import NamedTuple

from kcontroller_chaos.analysis.facts.changes import TopicChange
from kcontroller_chaos.analysis.facts.partitions import timelines
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.analysis.intervals import FOREVER, Span, Stretches
from kcontroller_chaos.checking import node_of
from kcontroller_chaos.effects import LinkEffect, ZooKeeperDown, ZooKeeperLag
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import BrokerBecomeFollower, BrokerBecomeLeader, BrokerStopReplica, RunTiming
from pytest_kcontroller.wire.errors import ErrorCode

_Replica = tuple[int, TopicPartition]


class Removal(NamedTuple):
    """A controller's reassignment has taken a replica out of its partition's assignment."""

    node: int
    tp: TopicPartition
    removed_us: int
    notified_us: int
    """When the node received the deletion, which may precede `removed_us`. FOREVER if it recorded none."""


class Leftovers:
    """The removals and leftovers of one history."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._facts = facts_of(history)
        self.removals: list[Removal] = []
        self._assigned_us: dict[TopicPartition, int] = {}
        """When each partition's assignment last changed."""
        self._recreations = _recreations(self._facts.topics)
        self._undeleted: set[_Replica] = set()
        self._blocks = defaultdict[_Replica, list[Span]](list)
        """For each recreation of its topic, the span in which a replica may block it."""
        # Only a topic that is changed or recreated can have a removal, or be blocked.
        changed = {change.name for change in self._facts.topics if change.before and not change.deleted}
        for change in self._facts.topics:
            if change.name in changed or change.name in self._recreations:
                self._apply(change)

    @cached_property
    def _requests(self) -> dict[_Replica, list[Event]]:
        """Only a reassignment or a recreated topic needs these."""
        return _requests_by_replica(self._history)

    def may_block(self, node: int, tp: TopicPartition, t_us: int = FOREVER) -> bool:
        """Whether the node may have a leftover of an earlier topic, and so reject the partition that exists at `t_us`."""
        ends_us = [end_us for created_us, end_us in self._blocks.get((node, tp), ()) if created_us <= t_us]
        return bool(ends_us) and (ends_us[-1] == FOREVER or t_us < ends_us[-1])

    def recreated_us(self, topic: str) -> int:
        """Returns when the topic's name was last used again after a deletion, or 0."""
        return max((change.write.t_us for change in self._recreations[topic]), default=0)

    def deliverable(self, removal: Removal) -> Stretches:
        """Returns the stretch in which the deletion could reach its built-in node. The run must be timed.

        The stretch must have begun a bound earlier. Otherwise the controller may not have known that the node is live.
        """
        model = health(self._history)
        reachable = model.to_broker(removal.node) & model.eligible(removal.node)
        stretch = reachable.within(span for span in reachable.spans if span[0] <= removal.removed_us < span[1])
        is_settled = stretch.overdue(0, removal.removed_us, model.bound_us) is not None
        return stretch if is_settled else stretch.within([])

    def _apply(self, change: TopicChange) -> None:
        t_us = change.write.t_us
        if any(change is recreation for recreation in self._recreations[change.name]):
            self._recreate(change.name, t_us)
        by_node = change.write.session in self._facts.nodes
        for node, tp in _removed(change):
            if not by_node or (not change.deleted and change.write.own is None):
                self._undeleted.add((node, tp))
            elif change.deleted or not self._may_miss(self._remove(node, tp, t_us)):
                self._undeleted.discard((node, tp))
            else:
                self._undeleted.add((node, tp))
        for number, assignment in change.partitions.items():
            if assignment != change.before.get(number):
                self._assigned_us[TopicPartition(change.name, number)] = t_us

    def _recreate(self, topic: str, t_us: int) -> None:
        """Decides which replicas block the topic's new life."""
        for replica in sorted(self._undeleted | self._blocks.keys()):
            _, tp = replica
            if tp.topic == topic:
                is_left = replica in self._undeleted and not self._has_deleted(replica, t_us)
                self._blocks[replica].append((t_us, self._accepted_us(replica, t_us) if is_left else t_us))

    def _accepted_us(self, replica: _Replica, created_us: int) -> int:
        """Returns when the node took a role in the new topic. A role that the old topic had may be a delayed request."""
        _, tp = replica
        periods = timelines(self._history).partitions.get(tp, ())
        old_states = [period.state for period in periods if period.start_us < created_us]
        old_roles = {(state.leader, state.leader_epoch) for state in old_states if state is not None}
        for row in self._requests.get(replica, ()):
            is_later_role = row["t_us"] > created_us and row["kind"] != BrokerStopReplica.kind
            if is_later_role and (row["leader"], row["leader_epoch"]) not in old_roles:
                return int(row["t_us"])
        return FOREVER

    def _has_deleted(self, replica: _Replica, t_us: int) -> bool:
        earlier = [row for row in self._requests.get(replica, ()) if row["t_us"] < t_us]
        return bool(earlier) and _is_deletion(earlier[-1]) and earlier[-1]["refused"] == ErrorCode.NONE

    def _remove(self, node: int, tp: TopicPartition, t_us: int) -> Removal:
        deletions_us = [row["t_us"] for row in self._requests.get((node, tp), ()) if _is_deletion(row)]
        since_us = self._assigned_us.get(tp, 0)
        notified_us = min((sent_us for sent_us in deletions_us if sent_us >= since_us), default=FOREVER)
        self.removals.append(Removal(node, tp, t_us, notified_us))
        return self.removals[-1]

    def _may_miss(self, removal: Removal) -> bool:
        """Whether a fault or a failover may have kept the deletion from the node.

        A deletion that the node rejected counts too, because `removed-replicas-are-gone` evaluates that.
        """
        history = self._history
        requests = self._requests.get((removal.node, removal.tp), ())
        if any(row["t_us"] == removal.notified_us and row.get("refused") for row in requests):
            return True
        if not history.of(RunTiming) or removal.node not in health(history).nodes:
            return self._may_miss_untimed(removal)
        return self.deliverable(removal).overdue(removal.removed_us, FOREVER, health(history).bound_us) is None

    def _may_miss_untimed(self, removal: Removal) -> bool:
        """Like `_may_miss`, without timing or for a broker that is not built in.

        Any failover or further registration of the run counts, and so does a fault before the name was used again.
        """
        controllers = self._facts.controllers
        if len(controllers) > 1 or len(self._facts.brokers.get(removal.node, ())) != 1:
            return True
        nodes = {removal.node, *(tenure.node for tenure in controllers)}
        times_us = (change.write.t_us for change in self._recreations[removal.tp.topic])
        reused_us = next((t_us for t_us in times_us if t_us >= removal.removed_us), FOREVER)
        return any(period.asked_us <= reused_us and _touches(period, nodes) for period in attempts(self._history))


@lru_cache(maxsize=1)  # several invariants read the same history
def leftovers(history: History) -> Leftovers:
    return Leftovers(history)


def _touches(period: FaultPeriod, nodes: Set[int | None]) -> bool:
    """Whether a fault may affect ZooKeeper or one of these nodes. None stands for a node that is not known."""
    if period.affects_only_clients or not (period.nodes or period.fired):
        return False
    if not (period.declared and period.nodes) or period.has(ZooKeeperDown, ZooKeeperLag):
        return True
    on_all_links = any(effect.connections == "any" for effect in period.effects_of(LinkEffect))
    return on_all_links or None in nodes or not nodes.isdisjoint(period.nodes)


def _recreations(changes: Iterable[TopicChange]) -> defaultdict[str, list[TopicChange]]:
    """Returns the changes that use a topic's name again after a deletion, by topic."""
    recreations = defaultdict[str, list[TopicChange]](list)
    deleted = set()
    for change in changes:
        if change.deleted:
            deleted.add(change.name)
        elif change.name in deleted:
            deleted.remove(change.name)
            recreations[change.name].append(change)
    return recreations


def _removed(change: TopicChange) -> Iterator[_Replica]:
    """Yields the replicas that the change takes out of the assignment."""
    for number, before in change.before.items():
        after = change.partitions.get(number)
        for node in before.replicas:
            if after is None or node not in after.replicas:
                yield node, TopicPartition(change.name, number)


def _requests_by_replica(history: History) -> dict[_Replica, list[Event]]:
    """Returns the roles and stops that the built-in nodes recorded, in the order of time."""
    requests = defaultdict[_Replica, list[Event]](list)
    changed = {change.name for change in facts_of(history).topics if any(_removed(change))}
    for row in history.rows(BrokerBecomeLeader, BrokerBecomeFollower, BrokerStopReplica) if changed else ():
        if row["topic"] in changed and (node := node_of(row)) is not None:
            requests[node, TopicPartition(row["topic"], row["partition"])].append(row)
    return requests


def _is_deletion(row: Event) -> bool:
    return row["kind"] == BrokerStopReplica.kind and bool(row["delete"])
