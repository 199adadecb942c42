"""A healthy controller gives a partition a live leader in time, if the partition has a replica that may lead.

A replica may lead if it is in sync, if the partition is new, or if the topic allows unclean election. An election
that a chosen selector declined is waived, until the next failover or the next registration of that replica's broker.
"""

from collections.abc import Iterator
from copy import deepcopy
from functools import partial

from kcontroller_chaos.analysis.breaches import JUDGED_SCHEMA
from kcontroller_chaos.analysis.clients.records.settings import Settings
from kcontroller_chaos.analysis.facts.partitions import Life, Phase, timelines
from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.intervals import ALWAYS, Span, Stretches
from kcontroller_chaos.analysis.judge import Obligation
from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import DeadlineInvariant
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import SelectorNoLeader
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION


class LeadersInTime(DeadlineInvariant):
    name = "leaders-in-time"
    kind = LIVENESS
    expected = "a partition with a live replica that may lead gets a live leader in time"
    source = "kafka.controller.PartitionStateMachine.triggerOnlinePartitionStateChange"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        # An older run does not show which partitions a selector declined, or whether it declined an unclean election.
        declined = [event["t_us"] for event in history.of(SelectorNoLeader) if history.schema < JUDGED_SCHEMA]
        checks_unclean = not model.selectors.is_unrecorded(ElectionReason.OFFLINE)
        settings = Settings(history)
        unclean: dict[str, Stretches] = {}
        gaps = memo_of(history).table(self.name, given=deepcopy(model.brokers))
        for life in timelines(history).lives:
            for since_us, until_us in gaps.get(life.tp, life.snapshot(), _leaderless, model, life):
                until_us = min([until_us, *(t_us for t_us in declined if t_us >= since_us)])
                if until_us - since_us <= model.bound_us:  # whichever replica may lead
                    yield Obligation((since_us, until_us), model.controller, model.bound_us)
                    continue
                if checks_unclean and life.tp.topic not in unclean:
                    unclean[life.tp.topic] = settings.certainly_enabled(UNCLEAN_LEADER_ELECTION, life.tp.topic)
                offline = ALWAYS.within([(since_us, until_us)])
                for node in life.brokers:
                    if node in model.nodes:
                        yield from _as_candidate(model, life, node, offline, unclean.get(life.tp.topic, Stretches()))


def _leaderless(model: ClusterHealth, life: Life) -> Iterator[Span]:
    """Yields the spans in which the partition has no state, no leader, or a leader that is not registered."""
    led: list[Span] = []
    for leader in sorted({phase.state.leader for phase in life.phases if phase.state is not None}):
        for start_us, end_us in life.spans(partial(_is_leader, leader)):
            for tenure in model.brokers.get(leader, ()):
                since_us = max(start_us, tenure.start_us)
                until_us = min(end_us, tenure.end_us)
                if since_us < until_us:
                    led.append((since_us, until_us))
    whole = ALWAYS.within([(life.phases[0].start_us, life.end_us)])
    yield from whole.without(led).spans


def _is_leader(broker: int, phase: Phase) -> bool:
    return phase.state is not None and phase.state.leader == broker


def _as_candidate(
    model: ClusterHealth, life: Life, node: int, offline: Stretches, unclean: Stretches
) -> Iterator[Obligation]:
    def is_in_sync(phase: Phase) -> bool:
        return node in phase.assignment.replicas and (phase.state is None or node in phase.state.isr)

    def is_replica(phase: Phase) -> bool:
        return node in phase.assignment.replicas

    # As in Kafka, a reassignment that adds a live replica starts no election. These events do.
    went_offline_us, _ = offline.spans[0]
    triggers = [went_offline_us]
    triggers += [registration.start_us for registration in model.registrations[node]]
    triggers += [term.start_us for term in model.terms]

    live = offline & model.eligible_for(node, life.tp)
    candidacies = {
        "has the live in-sync replica": live.within(life.spans(is_in_sync)),
        "allows unclean election and has the live replica": (live & unclean).within(life.spans(is_replica)),
    }
    for reason, may_lead in candidacies.items():
        for start_us, end_us in may_lead.spans:
            since_us = min((t_us for t_us in triggers if t_us >= start_us), default=end_us)
            seen = f"{life.tp} {reason} {node}, but no live leader"
            if since_us < end_us:
                witness = {"broker": node, **life.witness}
                nodes = tuple(life.brokers)
                needs = model.controller.blocked(model.declines(life.tp, node))
                yield Obligation((since_us, end_us), needs, model.bound_us, seen, witness, nodes=nodes)
