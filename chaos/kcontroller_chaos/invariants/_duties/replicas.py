"""The duties that follow from the state of partitions and brokers."""

from collections.abc import Iterator
from functools import cache

from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.health.impairments import Part
from kcontroller_chaos.analysis.intervals import FOREVER, Stretches
from kcontroller_chaos.checking import node_of
from kcontroller_chaos.effects import Exit
from kcontroller_chaos.invariants._duties.facts import Due, Facts, contains, span_of
from pytest_kcontroller.broker.isr import MAX_BACKOFF_US
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import BrokerControlledShutdown, BrokerLogDirOffline, NodeStarted, WorkloadStarted

_SHUTDOWN_NEEDS = tuple(part for part in Part if part not in (Part.DATA, Part.TASKS))
"""A handover needs no replication. A fault without effects acts through a hold point or a failover, or is harmless."""


def first_leaders(facts: Facts) -> Iterator[Due]:
    """A partition of a new topic, or an added one, gets a leader. As in Kafka, a reassignment postpones that."""
    for period in facts.maintained:
        if period.state is None and period.assignment and not period.assignment.reassigning:
            for node in period.assignment.replicas:
                what = f"the first leader election of {period.tp}, whose replica {node} is live,"
                yield Due(what, period.tp, span_of(period), facts.health.electable(node))


def isr_expansions(facts: Facts) -> Iterator[Due]:
    """A follower rejoins the ISR. The leader may be backing off, and so may a follower that has records to fetch."""
    health = facts.health
    wait_us = MAX_BACKOFF_US
    if facts.history.of(WorkloadStarted):
        wait_us += facts.fetch_delay_us

    def replicating(follower: int, leader: int, topic: str) -> Stretches:
        fetching = health.replication(follower, leader)
        copying = health.catching_up(follower, leader)
        return fetching & copying if copying.blocks and facts.has_records(topic) else fetching

    @cache
    def needs(follower: int, leader: int, topic: str) -> Stretches:
        return health.serving(follower, leader) & replicating(follower, leader, topic)

    with_failed_dirs = set(filter(health.loses_log_dir, health.nodes))

    for period, assignment, state in facts.led:
        for node in assignment.replicas:
            if node in state.isr or state.leader == NO_LEADER or node not in health.nodes:
                continue
            pair = (node, state.leader)
            if any(facts.leftovers.may_block(broker, period.tp, period.start_us) for broker in pair):
                continue  # a broker with a replica of an earlier topic of that name rejects this one

            what = f"the return of replica {node} to the ISR {list(state.isr)} of {period.tp}"
            if with_failed_dirs.isdisjoint(pair):
                able = needs(*pair, period.tp.topic)
            else:
                able = health.serving_for(period.tp, *pair) & replicating(*pair, period.tp.topic)
            signs = ("awaited-replica",) if assignment.reassigning and node in assignment.target else ()
            yield Due(what, period.tp, span_of(period), able, wait_us, nodes=pair, signs=signs)


def removed_replicas(facts: Facts) -> Iterator[Due]:
    """A broker is told to delete a replica that a reassignment has removed. The controller does not repeat that."""
    if not facts.leftovers.removals:
        return
    maintained = {(period.tp, period.start_us) for period, _, _ in facts.led}
    for removal in facts.leftovers.removals:
        node, tp, removed_us, notified_us = removal
        if node in facts.health.nodes and (tp, removed_us) in maintained and removed_us < notified_us:
            what = f"the deletion of replica {node} of {tp}, which a reassignment has removed,"
            yield Due(what, tp, (removed_us, notified_us), facts.leftovers.deliverable(removal), nodes=(node,))


def failed_log_dirs(facts: Facts) -> Iterator[Due]:
    """A replica in a failed log directory stops leading and leaves the ISR, unless it is the last member.

    As in Kafka, the controller does not query a replica that a reassignment is still adding (state NewReplica).
    """
    health = facts.health
    for event in facts.history.of(BrokerLogDirOffline):
        if (node := node_of(event)) is None:
            continue
        starts_us = (start["t_us"] for start in facts.history.of(NodeStarted) if start["node"] == node)
        restart_us = next((t_us for t_us in starts_us if t_us > event["t_us"]), FOREVER)
        needs = health.to_broker(node) & health.from_broker(node) & health.connected(node)
        needs = needs.within([(event["t_us"], restart_us)])

        for period, assignment, state in facts.led:
            must_leave = state.leader == node or (node in state.isr and len(state.isr) > 1)
            settled = node in assignment.replicas and node not in assignment.adding
            if must_leave and settled and str(period.tp) in event["partitions"]:
                what = f"the removal of replica {node}, whose log directory has failed, from {period.tp}"
                yield Due(what, period.tp, span_of(period), needs)


def controlled_shutdowns(facts: Facts) -> Iterator[Due]:
    """A broker that stops in a healthy cluster hands over its partitions first.

    The broker exits whatever the outcome, so the healthy stretch must precede the shutdown, and no fault may interrupt it.
    """
    health = facts.health
    for event in facts.history.of(BrokerControlledShutdown):
        node = node_of(event)
        if node is None or not event["tries"]:
            continue
        ended_us = int(event["t_us"])
        began_us = max((end for _, end in health.running(node).spans if end <= ended_us), default=0)
        if not _is_undisturbed(facts, node, began_us, ended_us):
            continue

        since_us = began_us - health.bound_us
        before = (since_us, began_us)
        if not event["done"] and not event["remaining"]:
            what = f"the controlled shutdown of node {node} ({event['why']})"
            yield Due(what, f"/brokers/ids/{node}", before, facts.health.serving(node), wait_us=None)

        if health.selectors.is_unrecorded(ElectionReason.CONTROLLED_SHUTDOWN):
            continue
        for period, assignment, state in facts.covering(since_us, ended_us):
            in_sync = [replica for replica in state.isr if replica in assignment.replicas and replica in health.nodes]
            if node not in in_sync:
                continue
            successors = (health.eligible_for(replica, period.tp) for replica in in_sync if replica != node)
            if any(contains(eligible, since_us, ended_us) for eligible in successors):
                what = f"the handover of {period.tp} in the controlled shutdown of node {node}"
                reason = ElectionReason.CONTROLLED_SHUTDOWN
                needs = facts.unless_chosen(health.serving(node), reason, period.tp, (since_us, ended_us))
                yield Due(what, period.tp, before, needs, wait_us=None)


def _is_undisturbed(facts: Facts, node: int, began_us: int, ended_us: int) -> bool:
    """Whether a shutdown had no interruption and one controller, which was healthy or was the stopping node itself."""
    for term in facts.health.terms:
        if term.node is not None and term.start_us <= began_us and ended_us <= term.end_us:
            if _is_interrupted(facts, node, term.node, began_us, ended_us):
                return False
            if term.node == node:
                return not any(wait.reaches(began_us, ended_us) for wait in facts.health.waits(node))
            return contains(facts.health.controller, began_us, ended_us)
    return False


def _is_interrupted(facts: Facts, node: int, controller: int, began_us: int, ended_us: int) -> bool:
    """Whether something but the stop itself began to impair the node, the controller, or the requests between them."""
    stop = _cause_of_stop(facts, node, began_us)
    for one, other in ((node, controller), (controller, node)):
        for impairment in facts.health.impairments(*_SHUTDOWN_NEEDS, node=one, peer=other):
            if began_us <= impairment.start_us <= ended_us and impairment.cause != stop:
                return True
    return False


def _cause_of_stop(facts: Facts, node: int, began_us: int) -> str:
    """Returns the name of the latest fault or test action that asked the node to stop, or an empty string."""
    stops = (period for period in reversed(attempts(facts.history)) if Exit(graceful=True) in period.effects)
    return next((stop.name for stop in stops if node in stop.nodes and stop.asked_us <= began_us), "")
