"""The duties to elect preferred leaders, on request or periodically, and unclean leaders."""

from collections import Counter
from collections.abc import Iterator
from functools import cache, partial
from itertools import accumulate, pairwise

from kcontroller_chaos.analysis.facts.changes import ConfigChange
from kcontroller_chaos.analysis.facts.partitions import PartitionPeriod
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, merged
from kcontroller_chaos.checking import WRITES
from kcontroller_chaos.invariants._duties.facts import Due, Facts, contains, span_of, to_elect
from kcontroller_chaos.invariants._duties.preference import PendingElection, pending_elections
from pytest_kcontroller.controller.events.auto_preferred_replica_leader_election import INITIAL_DELAY_S
from pytest_kcontroller.model import kafka_config as settings
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import (
    ControllerFailover,
    SelectorDefinesPreferred,
)
from pytest_kcontroller.zookeeper.config_znodes import BROKER_CONFIGS, DEFAULT, TOPIC_CONFIGS, config_path, parse_bool
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION

_REASONS = {"request_elect_preferred": ElectionReason.PREFERRED, "elect_unclean": ElectionReason.OFFLINE}
"""The election reason of each admin action that sends ElectLeaders."""


def preferred_elections(facts: Facts) -> Iterator[Due]:
    """A controller that deletes the request has elected each listed partition's preferred replica, if it is in sync."""
    health = facts.health
    elections = list(pending_elections(facts))
    for pending in elections:
        what = f"the requested election of {pending.target}"
        yield from _on_request(facts, "request_elect_preferred", pending, pending.node, what)

    for request in facts.requests:
        closed = request.closed
        if request.opened.path != PREFERRED_ELECTION or closed is None or closed.own is None or closed.type in WRITES:
            continue
        # A disturbed controller may have been about to delete an earlier request when this one replaced it.
        undisturbed = contains(health.controller, request.start_us - health.bound_us, request.start_us)
        if request.opened.type == "set" or not (undisturbed or closed.epoch > request.opened.epoch):
            continue
        listed = set(to_elect(request) or ())
        for pending in elections:
            if pending.tp in listed and pending.start_us < request.start_us and request.end_us <= pending.end_us:
                what = f"the requested election of {pending.target}"
                needs = health.electable_for(pending.node, pending.tp)
                handled = (request.start_us, request.end_us + health.bound_us)
                needs = facts.unless_chosen(needs, ElectionReason.PREFERRED, pending.tp, handled)
                yield Due(what, pending.tp, (request.end_us, pending.end_us), needs)


def _on_request(
    facts: Facts, action: str, period: PartitionPeriod | PendingElection, node: int, what: str
) -> Iterator[Due]:
    """Yields the election of `node` for each admin action that sends ElectLeaders. The request is sent only once."""
    health = facts.health
    for request in facts.admin_actions.get(action, ()):
        if request.get("topic", "") not in ("", period.tp.topic):
            continue
        start_us = request["t_us"] - health.bound_us
        end_us = request["t_us"] + health.bound_us
        if start_us < period.start_us or period.end_us < end_us:
            continue
        for term in health.terms:
            if term.node is not None and term.start_us <= request["t_us"] < term.end_us:
                needs = health.electable_for(node, period.tp) & health.serving(term.node)
                needs = facts.unless_chosen(needs, _REASONS[action], period.tp, (start_us, end_us))
                yield Due(what, period.tp, (start_us, end_us), needs, wait_us=None)


def rebalances(facts: Facts) -> Iterator[Due]:
    """Every controller checks the balance INITIAL_DELAY_S after its failover, and then at each interval."""
    config = facts.health.config
    bound_us = facts.health.bound_us
    if not settings.AUTO_LEADER_REBALANCE.of(config):
        return
    interval_us = settings.LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS.of(config) * 1_000_000
    delay_us = INITIAL_DELAY_S * 1_000_000
    failovers = [event["t_us"] for event in facts.history.of(ControllerFailover)]
    too_early: list[Span] = []
    if delay_us > interval_us:  # after a failover, the next check is more than one interval away
        too_early = [(t_us - bound_us, t_us + delay_us - interval_us) for t_us in failovers]
    first_checks = [(t_us + delay_us - bound_us, t_us + delay_us + bound_us) for t_us in failovers]

    balanced = cache(partial(_balanced, facts))
    tolerates_imbalance = not facts.history.of(SelectorDefinesPreferred)
    for pending in pending_elections(facts):
        span = (pending.start_us, pending.end_us)
        needs = facts.health.electable_for(pending.node, pending.tp)
        if tolerates_imbalance and needs.overdue(*span, bound_us) is not None:  # the balance is costly to compute
            needs = needs.without(balanced(pending.node))
        if tolerates_imbalance:  # otherwise a pending election ends with the choice
            needs = needs.blocked(facts.health.selectors.choices(ElectionReason.PREFERRED, pending.tp, span))
        what = f"the automatic election of {pending.target}"
        yield Due(what, pending.tp, span, needs.without(too_early), interval_us)

        for failover_us, (earliest_us, latest_us) in zip(failovers, first_checks, strict=True):
            in_term = any(term.start_us <= failover_us and latest_us <= term.end_us for term in facts.health.terms)
            if in_term and pending.start_us <= earliest_us and latest_us <= pending.end_us:
                yield Due(what, pending.tp, (earliest_us, latest_us), needs, wait_us=None)


def _balanced(facts: Facts, node: int) -> list[Span]:
    """The spans in which others lead no more than the allowed share of the node's preferred partitions."""
    max_percent = settings.LEADER_IMBALANCE_PER_BROKER_PERCENTAGE.of(facts.health.config)
    steps = Counter[int]()  # time -> the change of the margin by which the node is within its share
    for period in facts.periods.each_partition():
        if period.assignment and period.assignment.replicas[:1] == (node,) and period.start_us < period.end_us:
            elsewhere = not period.exempt and period.state is not None and period.state.leader != node
            margin = max_percent - 100 if elsewhere else max_percent
            steps[period.start_us] += margin
            steps[period.end_us] -= margin

    times = sorted(steps)
    margins = accumulate(steps[t_us] for t_us in times)
    return merged(span for span, margin in zip(pairwise(times), margins, strict=False) if margin >= 0)


def unclean_elections(facts: Facts) -> Iterator[Due]:
    """A leaderless partition gets any live replica as its leader if its config allows that, or on request."""
    if facts.health.selectors.is_unrecorded(ElectionReason.OFFLINE):
        return
    for period, assignment, state in facts.led:
        if state.leader != NO_LEADER:
            continue
        allowed = _unclean_allowed(facts, period)
        for node in assignment.replicas:
            what = f"the unclean election of a leader for {period.tp}, whose replica {node} is live,"
            spans = allowed
            if node in assignment.adding:  # as in Kafka, a reassignment that adds a replica triggers no election
                spans = [(start_us, end_us) for start_us, end_us in allowed if start_us > period.start_us]
            if ALWAYS.within(spans).within([span_of(period)]).spans:
                needs = facts.health.electable_for(node, period.tp).within(spans)
                yield Due(what, period.tp, span_of(period), needs.blocked(facts.health.declines(period.tp, node)))
            yield from _on_request(facts, "elect_unclean", period, node, what)


def _unclean_allowed(facts: Facts, period: PartitionPeriod) -> list[Span]:
    """The spans in which the configs allow an unclean election, and something has triggered one.

    The trigger is the loss of the leader, or the notification of a `true`. As in Kafka, the removal of a topic's `false`
    is none. A broker's own config, which counts only while that broker is the controller, is not evaluated.
    """
    own_path = config_path(TOPIC_CONFIGS, period.tp.topic)
    default_path = config_path(BROKER_CONFIGS, DEFAULT)
    static = settings.UNCLEAN_LEADER_ELECTION.of(facts.health.config)
    own = None
    default = static
    spans: list[Span] = []
    since_us = 0 if static else None
    for change in facts_of(facts.history).configs_for(period.tp.topic):
        t_us = change.write.t_us
        path = change.path
        value = _is_unclean(change)
        notified = change.notified
        if path == own_path:
            own = value
            triggers = notified and value is True
        elif path == default_path:  # the controller caches it until the notification
            enabled = static if value is None else value
            triggers = enabled and notified and not default and own is None
            default = enabled and (default or notified)
        elif value is not None:
            return []
        else:
            continue

        allowed = default if own is None else own
        precedes_leader_loss = t_us < period.start_us - facts.health.bound_us
        if since_us is not None and not allowed:
            spans.append((since_us, t_us))
            since_us = None
        elif since_us is None and allowed and (triggers or precedes_leader_loss):
            since_us = t_us
    if since_us is not None:
        spans.append((since_us, FOREVER))
    return spans


def _is_unclean(change: ConfigChange) -> bool | None:
    """Returns None if the config does not set it. An unreadable config counts as false."""
    if change.values is None:
        return False
    text = change.values.get(settings.UNCLEAN_LEADER_ELECTION.name)
    return None if text is None else bool(parse_bool(text))
