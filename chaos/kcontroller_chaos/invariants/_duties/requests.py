"""The duties that follow from notifications, and from requests to delete or reassign."""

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
        if path == REASSIGN_PARTITIONS:
            continue  # `reassignments` checks its entries
        if path == PREFERRED_ELECTION and to_elect(request) is None:
            continue  # the controller leaves an unreadable request in place

        if path.startswith(DELETE_TOPICS):
            topic = path.rpartition("/")[2]
            needs = facts.health.serving(*_replicas(facts, topic, request))
            yield Due(f"the deletion of the topic {topic}", path, span_of(request), needs, signs=("topic-deletion",))
        else:
            signs = _signs(facts, request)
            yield Due(f"the removal of {path}", path, span_of(request), facts.health.controller, signs=signs)


def _signs(facts: Facts, request: RequestPeriod) -> tuple[str, ...]:
    """Marks an election request, and a request that raised an error on arrival with which later failovers fail too."""
    arrival = range(request.start_us, request.start_us + facts.health.bound_us)
    failed = [event for event in facts.history.of(ControllerEventFailed) if event["t_us"] in arrival]
    fatal_errors = failover_errors(facts.history)
    is_election = request.opened.path == PREFERRED_ELECTION

    signs = []
    if is_election:
        signs.append("election-request")
    if any(event["error"] in fatal_errors for event in failed):
        signs.append("fails-failovers")
    if is_election and any(event["exception"] == "NoSuchElementError" for event in failed):
        signs.append("leaderless-election")
    return tuple(signs)


def _changed_plans(facts: Facts) -> list[RequestPeriod]:
    """The plans that a client wrote into the existing znode."""
    plans = (request for request in facts.requests if request.opened.path == REASSIGN_PARTITIONS)
    return [plan for plan in plans if plan.opened.type == "set" and plan.opened.own is None]


def _replicas(facts: Facts, topic: str, request: RequestPeriod) -> list[int]:
    """The brokers that had a replica of the topic while it was marked, or ever if a tool may have hidden one."""
    periods = [period for own in facts.periods.topics.get(topic, {}).values() for period in own]
    hidden = any(period.exempt and period.start_us < request.start_us <= period.end_us for period in periods)
    brokers: set[int] = set()
    for period in periods:
        if not period.assignment or period.start_us > request.end_us:
            continue
        if hidden or period.end_us >= request.start_us:
            brokers.update(period.assignment.replicas)
    return sorted(brokers)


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
            is_changed = any(plan.start_us <= period.start_us < plan.end_us for plan in changed)
            yield Due(what, tp, span_of(period), facts.health.controller, signs=("changed-plan",) if is_changed else ())
        if target and state and all(node in state.isr for node in target):
            what = f"the completion of the reassignment of {tp}, whose target {list(target)} is in sync,"
            all_electable = reduce(and_, (facts.health.electable_for(node, tp) for node in target))
            if state.leader not in target:
                all_electable = all_electable.blocked(facts.health.selectors.waived_moves(tp))
            yield Due(what, tp, span_of(period), all_electable)


def accepted_reassignments(facts: Facts) -> Iterator[Due]:
    """A reassignment or cancellation that a controller has accepted from a client is written in that term."""
    failed = [(event["topic"], event["partition"], event["target"]) for event in facts.history.of(ReassignmentFailed)]
    for event in facts.history.of(ReassignmentRequested):
        t_us = event["t_us"]
        tp = TopicPartition(event["topic"], event["partition"])
        target = event["target"]
        own_terms = (term for term in facts.health.terms if term.node == node_of(event))
        rest_of_term = [(t_us, term.end_us) for term in own_terms if term.start_us <= t_us < term.end_us]
        for period, assignment, _ in facts.covering(t_us, t_us, tp):
            if list(assignment.target) != target and (tp.topic, tp.partition, target) not in failed:
                needs = facts.health.controller.within(rest_of_term)
                yield Due(f"the accepted request to move {tp} to {target}", tp, span_of(period), needs)
