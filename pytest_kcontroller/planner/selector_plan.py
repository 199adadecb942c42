"""The proposal of `rebalance --selector`: a new order of each partition's replicas, and how well it fits the selector."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from functools import partial

from kcontroller_chaos.analysis.breaches import rule_label
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import HistoryEvent, PluginBreach, PluginRuleFailed
from pytest_kcontroller.planner import finished_layout
from pytest_kcontroller.planner.layout_elections import PREFERRED_ELECTION, Failure, LayoutElections
from pytest_kcontroller.planner.order_comparison import compare_elections
from pytest_kcontroller.planner.own_rule import Finding, OrderVerdict
from pytest_kcontroller.planner.proposal import PlanInput, Proposal, config_notes
from pytest_kcontroller.planner.replica_order import order_replicas
from pytest_kcontroller.runtime.garbage import rare_collections
from pytest_kcontroller.runtime.own_rule import OWN_RULE
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import pluralize


def propose(given: PlanInput) -> Proposal:
    """Returns the selector's order. Raises UsageError or SelectorFailedError."""
    layout = given.layout
    cluster = LayoutElections(given)
    findings = _Findings(cluster.name)
    by_kafka = _Findings(cluster.name)
    with rare_collections():
        order_replicas(cluster, partial(findings.add, cluster.name))
        agreements = compare_elections(cluster, partial(by_kafka.add, "Kafka") if given.strict_layout else None)
        if given.strict_layout:
            final = _judge_final_election(cluster)
            by_kafka.verdict.requests += final.requests
            finished_layout.enforce(finished_layout.mark(final), by_kafka.verdict)
    findings.verdict.requests += by_kafka.verdict.requests
    hint = finished_layout.enforce(by_kafka.verdict, findings.verdict)

    placed: dict[str, list[tuple[int, ...]]] = {topic: [] for topic in layout.topics}
    for tp, replicas in cluster.replicas():
        placed[tp.topic].append(replicas)
    notes = list(findings.notes())
    if cluster.needs_config:
        notes += config_notes("selector", layout)
    if not cluster.defines_preferred_leader:
        notes.append(
            "the first replicas stay; to choose them, set `defines_preferred_leader` and the reason `preferred`"
        )
    if ElectionReason.OFFLINE not in cluster.reasons:
        notes.append(
            "the further replicas keep their order, because the selector does not declare the reason `offline`"
        )
    return Proposal(
        kind="selector",
        name=cluster.name,
        placed=placed,
        brokers=sorted({broker for _, replicas in cluster.replicas() for broker in replicas}),
        verdict=findings.verdict if cluster.has_own_rule else None,
        hint=hint,
        notes=notes,
        fields={"elections": list(map(asdict, agreements)), "controller": given.controller},
    )


def _judge_final_election(cluster: LayoutElections) -> OrderVerdict:
    """Returns the own rule's verdict on Kafka's preferred election in the finished order, if that concerns the selector."""
    findings = _Findings(cluster.name)
    if (elections := cluster.judged_final_election) is not None:
        states = cluster.states()
        _, events = cluster.elect(elections, PREFERRED_ELECTION, states, "checking the finished layout")
        findings.add("Kafka", PREFERRED_ELECTION, len(states), events)
    return findings.verdict


class _Findings:
    """Collects what the controller's judge records."""

    def __init__(self, name: str) -> None:
        self.verdict = OrderVerdict()
        self._name = name
        self._counts = Counter[str]()
        self._examples: dict[str, str] = {}

    def add(self, chooser: str, failure: Failure, elections: int, events: Sequence[HistoryEvent]) -> None:
        """Takes a batch of elections in which `chooser`, the selector or Kafka, chose the leaders."""
        self.verdict.requests += elections
        for event in events:
            if isinstance(event, PluginRuleFailed):
                self.verdict.undecided.append(Finding(event.topic, event.why, event.traceback))
            elif isinstance(event, PluginBreach):
                problem = f"partition {event.partition}, {chooser}'s choice {failure.description}: {event.why}"
                self._add_breach(event.rule, Finding(event.topic, problem, event.traceback))

    def _add_breach(self, rule: str, finding: Finding) -> None:
        if rule == OWN_RULE:
            self.verdict.breaches.append(finding)
        else:
            self._counts[rule] += 1
            self._examples.setdefault(rule, finding.describe())

    def notes(self) -> Iterator[str]:
        """Yields a note for each general rule that the selector broke. An order carries only its choice of a leader."""
        for rule, count in self._counts.items():
            broke = f"{self._name} broke {rule_label(rule)} in {pluralize(count, 'call')}"
            yield printable(f"{broke}, such as for {self._examples[rule]}")
