"""The duties that follow from the state of partitions and brokers."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache

from kcontroller_chaos.analysis.intervals import FOREVER, Stretches
from kcontroller_chaos.checking import node_of
from kcontroller_chaos.invariants._duties.facts import Due, Facts, contains, span_of
from pytest_kcontroller.broker.isr import MAX_BACKOFF_US
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import (
    AnswerLost,
    BrokerControlledShutdown,
    BrokerLogDirOffline,
    FaultAsked,
    HoldReached,
    NodeStarted,
    TestAction,
    WorkloadStarted,
)

INTERRUPTIONS = (FaultAsked, HoldReached, AnswerLost, TestAction)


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
    wait_us = MAX_BACKOFF_US + (facts.fetch_delay_us if facts.history.of(WorkloadStarted) else 0)

    @cache
    def needs(follower: int, leader: int, topic: str) -> Stretches:
        fetching = facts.health.serving(follower, leader) & health.replication(follower, leader)
        copying = health.catching_up(follower, leader)
        return fetching & copying if copying.blocks and facts.has_records(topic) else fetching

    for period, assignment, state in facts.led:
        for node in assignment.replicas:
            pair = (node, state.leader)
            if node in state.isr or state.leader == NO_LEADER or node not in health.nodes:
                continue
            if all(facts.periods.orphans.get((one, period.tp), FOREVER) > period.start_us for one in pair):
                what = f"the return of replica {node} to the ISR {list(state.isr)} of {period.tp}"
                signs = ("awaited-replica",) if assignment.reassigning and node in assignment.target else ()
                yield Due(
                    what, period.tp, span_of(period), needs(*pair, period.tp.topic), wait_us, nodes=pair, signs=signs
                )


def failed_log_dirs(facts: Facts) -> Iterator[Due]:
    """A replica in a failed log directory stops leading and leaves the ISR, unless it is the last member.

    As in Kafka, the controller does not query a replica that a reassignment is still adding (state NewReplica).
    """
    health = facts.health
    for event in facts.history.of(BrokerLogDirOffline):
        if (node := node_of(event)) is None:
            continue
        starts = (e["t_us"] for e in facts.history.of(NodeStarted) if e["node"] == node and e["t_us"] > event["t_us"])
        needs = health.to_broker(node) & health.from_broker(node) & health.connected(node)
        needs = needs.within([(event["t_us"], next(starts, FOREVER))])
        for period, assignment, state in facts.led:
            counts = state.leader == node or (node in state.isr and len(state.isr) > 1)
            settled = node in assignment.replicas and node not in assignment.adding
            if counts and settled and str(period.tp) in event["partitions"]:
                what = f"the removal of replica {node}, whose log directory has failed, from {period.tp}"
                yield Due(what, period.tp, span_of(period), needs)


def controlled_shutdowns(facts: Facts) -> Iterator[Due]:
    """A broker that stops in a healthy cluster hands over its partitions first.

    The broker exits whatever the outcome, so the healthy stretch must precede the shutdown, and no fault may interrupt it.
    """
    health = facts.health
    for event in facts.history.of(BrokerControlledShutdown):
        if (node := node_of(event)) is None or not event["tries"]:
            continue
        ended_us = int(event["t_us"])
        began_us = max((end for _, end in health.running(node).spans if end <= ended_us), default=0)
        if any(began_us < e["t_us"] <= ended_us for kind in INTERRUPTIONS for e in facts.history.of(kind)):
            continue
        tenure = next((term for term in health.terms if term.start_us <= began_us and ended_us <= term.end_us), None)
        if tenure is None or not (tenure.node == node or contains(health.controller, began_us, ended_us)):
            continue
        before = (began_us - health.bound_us, began_us)
        if not event["done"] and not event["remaining"]:
            what = f"the controlled shutdown of node {node} ({event['why']})"
            yield Due(what, f"/brokers/ids/{node}", before, facts.health.serving(node), None)
        if not facts.has_default_selector(ElectionReason.CONTROLLED_SHUTDOWN):
            continue
        for period, assignment, state in facts.covering(before[0], ended_us):
            in_sync = [one for one in state.isr if one in assignment.replicas and one in health.nodes]
            heirs = [one for one in in_sync if one != node and contains(health.eligible(one), before[0], ended_us)]
            if node in in_sync and heirs:
                what = f"the handover of {period.tp} in the controlled shutdown of node {node}"
                yield Due(what, period.tp, before, facts.health.serving(node), None)
