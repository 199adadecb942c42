"""The duties of a cluster: when each kind of work is due, and which nodes it needs (docs/progress.md).

Each function in `DUTIES` yields the work that remained undone for a while. Any write to a partition counts as progress,
so work on a partition is due for one `PartitionPeriod` at most.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, reduce
from itertools import pairwise
from operator import and_

from kcontroller_chaos.checking import WRITES, node_of
from kcontroller_chaos.history.operations import CONSUME, INVOKE, OK, PRODUCE
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants._znode_periods import PartitionPeriod, RequestPeriod, decoded, periods
from kcontroller_chaos.progress.health import health
from kcontroller_chaos.progress.stretches import FOREVER, Span, Stretches
from pytest_kcontroller.broker.isr import MAX_BACKOFF_US
from pytest_kcontroller.controller.events.auto_preferred_replica_leader_election import INITIAL_DELAY_S
from pytest_kcontroller.model import kafka_config as settings
from pytest_kcontroller.model.cluster import NO_LEADER, Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import (
    AdminInvoke,
    AnswerLost,
    BrokerControlledShutdown,
    BrokerLogDirOffline,
    ControllerFailover,
    FaultAsked,
    FaultHealed,
    FaultNotApplied,
    FaultSkipped,
    HoldReached,
    NodeStarted,
    PluginChosen,
    ReassignmentFailed,
    ReassignmentRequested,
    TestAction,
    WorkloadStarted,
)
from pytest_kcontroller.zookeeper.config_znodes import BROKER_CONFIGS, CONFIG, DEFAULT, TOPIC_CONFIGS, config_path
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION, decode_partitions
from pytest_kcontroller.zookeeper.znodes import DELETE_TOPICS, REASSIGN_PARTITIONS

Led = tuple[PartitionPeriod, Assignment, LeaderAndIsr]

INTERRUPTIONS = (FaultAsked, HoldReached, AnswerLost, TestAction)
TOO_LARGE = ("MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE")
"""The errors with which a healthy leader rejects a record because of the topic's config."""


@dataclass(frozen=True, slots=True)
class Due:
    """Work that was due throughout `span`. It gets the bound plus `wait_us` within one stretch of `needs`."""

    what: str
    subject: TopicPartition | str
    """A partition or the path of a znode."""
    span: Span
    needs: Stretches
    wait_us: int | None = 0
    """None for work that is attempted only once, which is overdue if the whole span lies in one stretch."""


class Facts:
    """What the duties of one run share."""

    def __init__(self, history: History) -> None:
        self.history, self.health, self.periods = history, health(history), periods(history)
        self.lasting = [p for p in self.periods.each_partition() if not p.exempt and self.lasts(p)]
        self.led: list[Led] = [(p, p.assignment, p.state) for p in self.lasting if p.assignment and p.state]
        """The lasting periods of partitions that have a state."""
        self._serving: dict[int, Stretches] = {}

    def lasts(self, period: PartitionPeriod | RequestPeriod) -> bool:
        """Whether a period is long enough for anything to be overdue. Most are not."""
        return min(period.end_us, self.health.end_us) - period.start_us >= self.health.bound_us

    def serving(self, *nodes: int) -> Stretches:
        """The stretches in which the controller is healthy, and these nodes are eligible and in touch with it."""
        health = self.health
        for node in nodes:
            if node not in self._serving:
                self._serving[node] = self.electable(node) & health.to_broker(node) & health.from_broker(node)
        return reduce(and_, (self._serving[node] for node in nodes), health.controller)

    def electable(self, node: int) -> Stretches:
        """The stretches in which the controller is healthy and may elect the node."""
        if node not in self.health.nodes:
            return self.health.controller.within([])
        return self.health.controller & self.health.eligible(node)

    def has_default_selector(self, reason: ElectionReason) -> bool:
        """Whether the default selector decides. Another one may decline, or choose another leader."""
        return all(event["reason"] != reason for event in self.history.of(PluginChosen))

    def covering(self, start_us: int, end_us: int) -> list[Led]:
        """The partitions that did not change between two times."""
        return [led for led in self.led if led[0].start_us < start_us and led[0].end_us >= end_us]

    @cached_property
    def calm(self) -> Stretches:
        """The stretches without any fault, in which every node is serving."""
        ended = {
            (e["fault"], e["node"]): e["t_us"] for e in self.history.of(FaultHealed, FaultSkipped, FaultNotApplied)
        }
        faults = [(e["t_us"], ended.get((e["fault"], e["node"]), FOREVER)) for e in self.history.of(FaultAsked)]
        return self.serving(*self.health.nodes).without(faults)

    @cached_property
    def fetch_delay_us(self) -> int:
        """How long a follower may take to fetch again: a fetch that is waiting, a back-off, and the next fetch."""
        config = self.health.config
        return 1000 * (settings.REPLICA_FETCH_BACKOFF_MS.of(config) + 2 * settings.REPLICA_FETCH_WAIT_MAX_MS.of(config))

    @cached_property
    def default_unclean(self) -> list[tuple[int, bool]]:
        """The changes of the brokers' unclean.leader.election.enable. Empty if a single broker has a config."""
        static = settings.UNCLEAN_LEADER_ELECTION.of(self.health.config)
        written = [one for one in self.periods.unclean if one[1].startswith(f"{CONFIG}/{BROKER_CONFIGS}/")]
        if any(path != config_path(BROKER_CONFIGS, DEFAULT) for _, path, _ in written):
            return []
        return [(0, static), *((t_us, static if value is None else value) for t_us, _, value in written)]


def _span(period: PartitionPeriod | RequestPeriod) -> Span:
    return period.start_us, period.end_us


def _contains(stretches: Stretches, start_us: int, end_us: int) -> bool:
    return any(start <= start_us and end_us <= end for start, end in stretches.spans)


# --- partitions and replicas


def first_leaders(facts: Facts) -> Iterator[Due]:
    """A partition of a new topic, or an added one, gets a leader. As in Kafka, a reassignment postpones that."""
    for period in facts.lasting:
        if period.state is None and period.assignment and not period.assignment.reassigning:
            for node in period.assignment.replicas:
                what = f"the first leader election of {period.tp}, whose replica {node} is live,"
                yield Due(what, period.tp, _span(period), facts.electable(node))


def isr_expansions(facts: Facts) -> Iterator[Due]:
    """A follower rejoins the ISR. The leader may be backing off, and so may a follower that has records to fetch."""
    wait_us = MAX_BACKOFF_US + (facts.fetch_delay_us if facts.history.of(WorkloadStarted) else 0)
    for period, assignment, state in facts.led:
        for node in assignment.replicas:
            pair = (node, state.leader)
            if node in state.isr or any(one not in facts.health.nodes for one in pair):
                continue
            if all(facts.periods.orphans.get((one, period.tp), FOREVER) > period.start_us for one in pair):
                needs = facts.serving(*pair) & facts.health.replication(*pair)
                what = f"the return of replica {node} to the ISR {list(state.isr)} of {period.tp}"
                yield Due(what, period.tp, _span(period), needs, wait_us)


def failed_log_dirs(facts: Facts) -> Iterator[Due]:
    """A replica in a failed log directory stops leading and leaves the ISR, unless it is the last member."""
    health = facts.health
    for event in facts.history.of(BrokerLogDirOffline):
        if (node := node_of(event)) is None:
            continue
        starts = (e["t_us"] for e in facts.history.of(NodeStarted) if e["node"] == node and e["t_us"] > event["t_us"])
        needs = health.to_broker(node) & health.from_broker(node) & health.connected(node)
        needs = needs.within([(event["t_us"], next(starts, FOREVER))])
        for period, assignment, state in facts.led:
            counts = state.leader == node or (node in state.isr and len(state.isr) > 1)
            if counts and node in assignment.replicas and str(period.tp) in event["partitions"]:
                what = f"the removal of replica {node}, whose log directory has failed, from {period.tp}"
                yield Due(what, period.tp, _span(period), needs)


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
        if tenure is None or not (tenure.node == node or _contains(health.controller, began_us, ended_us)):
            continue
        before = (began_us - health.bound_us, began_us)
        if not event["done"] and not event["remaining"]:
            what = f"the controlled shutdown of node {node} ({event['why']})"
            yield Due(what, f"/brokers/ids/{node}", before, facts.serving(node), None)
        if not facts.has_default_selector(ElectionReason.CONTROLLED_SHUTDOWN):
            continue
        for period, assignment, state in facts.covering(before[0], ended_us):
            in_sync = [one for one in state.isr if one in assignment.replicas and one in health.nodes]
            heirs = [one for one in in_sync if one != node and _contains(health.eligible(one), before[0], ended_us)]
            if node in in_sync and heirs:
                what = f"the handover of {period.tp} in the controlled shutdown of node {node}"
                yield Due(what, period.tp, before, facts.serving(node), None)


# --- requests


def request_znodes(facts: Facts) -> Iterator[Due]:
    """The controller deletes notifications and election requests. It deletes a marked topic once its brokers are live."""
    for request in filter(facts.lasts, facts.periods.requests):
        path = request.opened.path
        if path.startswith(DELETE_TOPICS):
            topic = path.rpartition("/")[2]
            needs = facts.serving(*_replicas(facts, topic, request))
            yield Due(f"the deletion of the topic {topic}", path, _span(request), needs)
        elif path != REASSIGN_PARTITIONS and (path != PREFERRED_ELECTION or _to_elect(request) is not None):
            yield Due(f"the removal of {path}", path, _span(request), facts.health.controller)


def _replicas(facts: Facts, topic: str, request: RequestPeriod) -> list[int]:
    """The brokers that had a replica of the topic while it was marked for deletion."""
    return sorted(
        {
            node
            for period in facts.periods.each_partition()
            if period.tp.topic == topic and period.end_us >= request.start_us and period.start_us <= request.end_us
            for node in (period.assignment.replicas if period.assignment else ())
        }
    )


def reassignments(facts: Facts) -> Iterator[Due]:
    """An entry of the znode is started or removed, and a reassignment completes once its target is in sync."""
    for period in facts.lasting:
        tp, assignment, state = period.tp, period.assignment, period.state
        target = assignment.target if assignment and assignment.reassigning else None
        if period.requested not in (None, target):
            what = f"the request in {REASSIGN_PARTITIONS} to move {tp} to {list(period.requested or ())}"
            yield Due(what, tp, _span(period), facts.health.controller)
        if target and state and all(node in state.isr for node in target):
            what = f"the completion of the reassignment of {tp}, whose target {list(target)} is in sync,"
            yield Due(what, tp, _span(period), reduce(and_, map(facts.electable, target)))


def accepted_reassignments(facts: Facts) -> Iterator[Due]:
    """A reassignment or cancellation that a controller has accepted from a client is written in that term."""
    failed = [(e["topic"], e["partition"], e["target"]) for e in facts.history.of(ReassignmentFailed)]
    for event in facts.history.of(ReassignmentRequested):
        t_us, tp, target = event["t_us"], TopicPartition(event["topic"], event["partition"]), event["target"]
        terms = [(t_us, t.end_us) for t in facts.health.terms if t.node == node_of(event) and t.start_us <= t_us]
        for period, assignment, _ in facts.covering(t_us, t_us):
            if period.tp == tp and list(assignment.target) != target and (tp.topic, tp.partition, target) not in failed:
                needs = facts.health.controller.within([term for term in terms if term[1] > t_us])
                yield Due(f"the accepted request to move {tp} to {target}", tp, _span(period), needs)


# --- elections


def preferred_elections(facts: Facts) -> Iterator[Due]:
    """A controller that deletes the request has elected each listed partition's preferred replica, if it is in sync."""
    if not facts.has_default_selector(ElectionReason.PREFERRED):
        return
    health = facts.health
    for request in facts.periods.requests:
        closed = request.closed
        if request.opened.path != PREFERRED_ELECTION or closed is None or closed.own is None or closed.type in WRITES:
            continue
        # A disturbed controller may have been about to delete an earlier request when this one replaced it.
        undisturbed = _contains(health.controller, request.start_us - health.bound_us, request.start_us)
        if request.opened.type == "set" or not (undisturbed or closed.epoch > request.opened.epoch):
            continue
        listed = _to_elect(request) or ()
        for period, assignment, state in facts.covering(request.start_us, request.end_us):
            if period.tp in listed and (node := _displaced(assignment, state)) is not None:
                what = f"the requested election of the preferred replica {node} of {period.tp}"
                yield Due(what, period.tp, (request.end_us, period.end_us), facts.electable(node))


def _to_elect(request: RequestPeriod) -> Sequence[TopicPartition] | None:
    return decoded(request.opened, lambda data: decode_partitions(data, PREFERRED_ELECTION))


def _displaced(assignment: Assignment, state: LeaderAndIsr) -> int | None:
    """Returns the preferred replica if it is in sync while another broker leads."""
    node = assignment.replicas[0] if assignment.replicas else None
    return node if node in state.isr and state.leader not in (node, NO_LEADER) else None


def rebalances(facts: Facts) -> Iterator[Due]:
    """Every controller checks the balance INITIAL_DELAY_S after its failover, and then at each interval."""
    config, bound_us = facts.health.config, facts.health.bound_us
    if not settings.AUTO_LEADER_REBALANCE.of(config) or not facts.has_default_selector(ElectionReason.PREFERRED):
        return
    interval_us = settings.LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS.of(config) * 1_000_000
    delay_us, failovers = INITIAL_DELAY_S * 1_000_000, [e["t_us"] for e in facts.history.of(ControllerFailover)]
    too_early = [(t_us - bound_us, t_us + delay_us - interval_us) for t_us in failovers if delay_us > interval_us]
    first_checks = [(t_us + delay_us - bound_us, t_us + delay_us + bound_us) for t_us in failovers]
    for period, assignment, state in facts.led:
        if (node := _displaced(assignment, state)) is None:
            continue
        needs = facts.electable(node).without(_balanced(facts, node, period))
        what = f"the automatic election of the preferred replica {node} of {period.tp}"
        yield Due(what, period.tp, _span(period), needs.without(too_early), interval_us)
        for t_us, check in zip(failovers, first_checks, strict=True):
            in_term = any(term.start_us <= t_us and check[1] <= term.end_us for term in facts.health.terms)
            if in_term and period.start_us <= check[0] and check[1] <= period.end_us:
                yield Due(what, period.tp, check, needs, None)


def _balanced(facts: Facts, node: int, during: PartitionPeriod) -> list[Span]:
    """The spans in which others lead no more than the allowed share of the node's preferred partitions."""
    preferred = [
        period
        for period in facts.periods.each_partition()
        if period.end_us > during.start_us and period.start_us < during.end_us
        if period.assignment and period.assignment.replicas[:1] == (node,)
    ]
    max_percent = settings.LEADER_IMBALANCE_PER_BROKER_PERCENTAGE.of(facts.health.config)
    changes = sorted({t_us for period in preferred for t_us in _span(period)})
    spans: list[Span] = []
    for start_us, end_us in pairwise(changes):
        now = [period for period in preferred if period.start_us <= start_us < period.end_us]
        elsewhere = sum(not p.exempt and p.state is not None and p.state.leader != node for p in now)
        if elsewhere * 100 <= max_percent * len(now):
            spans.append((start_us, end_us))
    return spans


def unclean_elections(facts: Facts) -> Iterator[Due]:
    """A leaderless partition gets any live replica as its leader if its config allows that, or on request."""
    if not facts.has_default_selector(ElectionReason.OFFLINE):
        return
    requests = [event for event in facts.history.of(AdminInvoke) if event["action"] == "elect_unclean"]
    for period, assignment, state in facts.led:
        if state.leader != NO_LEADER:
            continue
        allowed = _unclean_allowed(facts, period)
        for node in assignment.replicas:
            what = f"the unclean election of a leader for {period.tp}, whose replica {node} is live,"
            yield Due(what, period.tp, _span(period), facts.electable(node).within(allowed))
            for request in requests:
                yield from _requested_unclean(facts, period, node, request, what)


def _requested_unclean(facts: Facts, period: PartitionPeriod, node: int, request: Event, what: str) -> Iterator[Due]:
    """The request is sent once, so the stretch must surround it."""
    t_us, bound_us = int(request["t_us"]), facts.health.bound_us
    span = (t_us - bound_us, t_us + bound_us)
    if request.get("topic", "") in ("", period.tp.topic) and period.start_us <= span[0] and span[1] <= period.end_us:
        for term in facts.health.terms:
            if term.start_us <= t_us < term.end_us and term.node in facts.health.nodes:
                yield Due(what, period.tp, span, facts.electable(node) & facts.serving(term.node), None)


def _unclean_allowed(facts: Facts, period: PartitionPeriod) -> list[Span]:
    """The spans in which the configs allow an unclean election.

    As in Kafka, removing a topic's `false` triggers no election, although the brokers' default may then allow one.
    """
    path = config_path(TOPIC_CONFIGS, period.tp.topic)
    changes: list[tuple[int, bool, bool | None]] = [(t_us, False, value) for t_us, value in facts.default_unclean]
    changes += [(t_us, True, value) for t_us, written, value in facts.periods.unclean if written == path]
    values: dict[bool, bool | None] = {False: False, True: None}
    spans: list[Span] = []
    was_allowed = False
    for t_us, of_topic, value in sorted(changes, key=lambda change: change[0]):
        values[of_topic] = value
        allowed = bool(values[False] if values[True] is None else values[True])
        if not allowed and spans and spans[-1][1] == FOREVER:
            spans[-1] = (spans[-1][0], t_us)
        elif allowed and not was_allowed and (value or t_us < period.start_us):
            spans.append((t_us, FOREVER))
        was_allowed = allowed
    return spans


# --- clients


def client_operations(facts: Facts) -> Iterator[Due]:
    """A produce or fetch succeeds if the whole cluster has been healthy, and its partition fully in sync, for a while.

    One quick failure is allowed, because it may be how the client learns of an earlier loss of records.
    """
    if not facts.history.of(WorkloadStarted):
        return
    invoked: dict[int, int] = {}
    failing: dict[tuple[str, int], bool] = {}
    for step in facts.history.operations():
        if step["f"] not in (PRODUCE, CONSUME) or step.get("acks") == 0:
            continue
        if step["type"] == INVOKE:
            invoked[step["id"]] = step["t_us"]
            continue
        client, start_us, end_us = (step["workload"], step["process"]), invoked.pop(step["id"]), step["t_us"]
        again, failing[client] = failing.get(client, False), step["type"] != OK
        if (
            not failing[client]
            or step.get("error") in TOO_LARGE
            or not (again or end_us - start_us > facts.health.bound_us)
        ):
            continue
        tp, span = TopicPartition(step["topic"], step["partition"]), (start_us - facts.fetch_delay_us, end_us)
        for period, assignment, state in facts.covering(*span):
            if period.tp == tp and state.leader in state.isr and sorted(state.isr) == sorted(assignment.replicas):
                what = f"the {step['f']} on {tp} (operation {step['id']}, {step.get('error')})"
                if not any((node, tp) in facts.periods.orphans for node in state.isr):
                    yield Due(what, tp, span, facts.calm, None)


DUTIES: tuple[Callable[[Facts], Iterator[Due]], ...] = (
    first_leaders,
    isr_expansions,
    failed_log_dirs,
    controlled_shutdowns,
    request_znodes,
    reassignments,
    accepted_reassignments,
    preferred_elections,
    rebalances,
    unclean_elections,
    client_operations,
)
