"""The duties that follow from notifications, and from requests to delete or reassign."""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from operator import and_

from kcontroller_chaos.analysis.facts.periods import RequestPeriod
from kcontroller_chaos.checking import node_of
from kcontroller_chaos.invariants._duties.facts import Due, Facts, span_of, to_elect
from kcontroller_chaos.invariants._failovers import failover_errors
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import (
    ControllerEventFailed,
    ReassignmentFailed,
    ReassignmentRequested,
)
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION
from pytest_kcontroller.zookeeper.znodes import DELETE_TOPICS, REASSIGN_PARTITIONS


def request_znodes(facts: Facts) -> Iterator[Due]:
    """The controller deletes notifications and election requests. It deletes a marked topic once its brokers are live."""
    for request in facts.requests:
        path = request.opened.path
        if path.startswith(DELETE_TOPICS):
            topic = path.rpartition("/")[2]
            needs = facts.health.serving(*_replicas(facts, topic, request))
            yield Due(f"the deletion of the topic {topic}", path, span_of(request), needs, signs=("topic-deletion",))
        elif path != REASSIGN_PARTITIONS and (path != PREFERRED_ELECTION or to_elect(request) is not None):
            signs = (*["election-request"] * (path == PREFERRED_ELECTION), *_defects(facts, request))
            yield Due(f"the removal of {path}", path, span_of(request), facts.health.controller, signs=signs)


def _defects(facts: Facts, request: RequestPeriod) -> tuple[str, ...]:
    """Recognises a request that raised an error on arrival, with which every later failover fails too."""
    arrival = range(request.start_us, request.start_us + facts.health.bound_us)
    failed = [event for event in facts.history.of(ControllerEventFailed) if event["t_us"] in arrival]
    fatal = not failover_errors(facts.history).isdisjoint(event["error"] for event in failed)
    no_leader = request.opened.path == PREFERRED_ELECTION and any(
        event["exception"] == "NoSuchElementError" for event in failed
    )
    return (*(["fails-failovers"] if fatal else ()), *(["leaderless-election"] if no_leader else ()))


def _changed_plans(facts: Facts) -> list[RequestPeriod]:
    """The plans that a client wrote into the existing znode."""
    plans = (one for one in facts.requests if one.opened.path == REASSIGN_PARTITIONS)
    return [one for one in plans if one.opened.type == "set" and one.opened.own is None]


def _replicas(facts: Facts, topic: str, request: RequestPeriod) -> list[int]:
    """The brokers that had a replica of the topic while it was marked, or ever if a tool may have hidden one."""
    periods = [period for own in facts.periods.topics.get(topic, {}).values() for period in own]
    hidden = any(period.exempt and period.start_us < request.start_us <= period.end_us for period in periods)
    return sorted(
        {
            node
            for period in periods
            if period.assignment and (hidden or period.end_us >= request.start_us) and period.start_us <= request.end_us
            for node in period.assignment.replicas
        }
    )


def reassignments(facts: Facts) -> Iterator[Due]:
    """An entry of the znode is started or removed, and a reassignment completes once its target is in sync."""
    changed = _changed_plans(facts)
    for period in facts.maintained:
        tp = period.tp
        assignment = period.assignment
        state = period.state
        target = assignment.target if assignment and assignment.reassigning else None
        if period.requested not in (None, target):
            what = f"the request in {REASSIGN_PARTITIONS} to move {tp} to {list(period.requested or ())}"
            is_changed = any(one.start_us <= period.start_us < one.end_us for one in changed)
            yield Due(what, tp, span_of(period), facts.health.controller, signs=("changed-plan",) if is_changed else ())
        if target and state and all(node in state.isr for node in target):
            what = f"the completion of the reassignment of {tp}, whose target {list(target)} is in sync,"
            yield Due(what, tp, span_of(period), reduce(and_, map(facts.health.electable, target)))


def accepted_reassignments(facts: Facts) -> Iterator[Due]:
    """A reassignment or cancellation that a controller has accepted from a client is written in that term."""
    failed = [(e["topic"], e["partition"], e["target"]) for e in facts.history.of(ReassignmentFailed)]
    for event in facts.history.of(ReassignmentRequested):
        t_us = event["t_us"]
        tp = TopicPartition(event["topic"], event["partition"])
        target = event["target"]
        terms = [(t_us, t.end_us) for t in facts.health.terms if t.node == node_of(event) and t.start_us <= t_us]
        for period, assignment, _ in facts.covering(t_us, t_us, tp):
            if list(assignment.target) != target and (tp.topic, tp.partition, target) not in failed:
                needs = facts.health.controller.within([term for term in terms if term[1] > t_us])
                yield Due(f"the accepted request to move {tp} to {target}", tp, span_of(period), needs)
