"""The base class of the invariants about partition leaders, which applies the excuses of `audit/leader/report.py`."""

from collections.abc import Iterator, Sequence

from kcontroller_chaos.analysis.health.cluster import ClusterHealth, health
from kcontroller_chaos.analysis.intervals import Stretches
from kcontroller_chaos.analysis.judge import UNDECIDED, VIOLATED, Obligation, Ruling, decide
from kcontroller_chaos.audit.auditor import is_excusable
from kcontroller_chaos.audit.configs import PROPAGATION_US
from kcontroller_chaos.audit.leader.report import NEEDS_CONTROLLER, NEEDS_PROCESS
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import RunAuditedLine
from kcontroller_chaos.invariants._audited import AuditedInvariant, Finding
from pytest_kcontroller.model.history import NodeStopping, RunTiming
from pytest_kcontroller.utils.wording import inflect


class LeaderInvariant(AuditedInvariant):
    def unchecked(self, history: History, result: RunAuditedLine) -> Sequence[str]:
        unchecked = list(super().unchecked(history, result))
        if history.of(RunTiming):
            return unchecked
        count = sum(map(is_excusable, result["findings"]))
        if count:
            steps = f"{count:,} {inflect(count, 'step')}"
            unchecked.append(f"{steps} that only a delay can explain, because `timed_invariants` is off")
        return unchecked

    def ruling(self, history: History, finding: Finding) -> Ruling:
        """A finding that depends on time is a violation only if the broker missed each deadline that it names."""
        if not is_excusable(finding):
            return Ruling(VIOLATED)
        if not history.of(RunTiming):
            return Ruling(UNDECIDED)
        cluster = health(history)
        for obligation in _obligations(cluster, finding):
            ruling = decide(obligation, cluster.end_us)
            if ruling.status != VIOLATED:
                return ruling
        return Ruling(VIOLATED)


def _obligations(cluster: ClusterHealth, finding: Finding) -> Iterator[Obligation]:
    node = finding["node"]
    t_us = finding["t_us"]
    if "if_running" in finding:
        # A node that stops leads nothing while it closes its ZooKeeper session. It records `node.stopping` afterwards.
        stops = (event["t_us"] for event in cluster.history.of(NodeStopping) if event["node"] == node)
        closing = ((stop_us - cluster.session_timeout_ms * 1000, stop_us + 1) for stop_us in stops)
        yield Obligation((t_us, t_us + 1), cluster.running(node).without(closing), 0)
    if "config_changed_us" in finding:
        # A session that was healthy before the change needs no time to reconnect.
        span = finding["config_changed_us"] - cluster.bound_us, finding["config_used_us"]
        yield Obligation(span, cluster.connected(node) & cluster.registered(node), cluster.bound_us + PROPAGATION_US)
    if "due_us" in finding:
        bound_us = finding["bound_us"]
        if finding["needs"] != NEEDS_PROCESS:
            bound_us += cluster.bound_us
        yield Obligation((finding["due_us"], t_us), _needed(cluster, finding), bound_us)


def _needed(cluster: ClusterHealth, finding: Finding) -> Stretches:
    node = finding["node"]
    if finding["needs"] == NEEDS_PROCESS:
        return cluster.running(node)
    if finding["needs"] == NEEDS_CONTROLLER:
        return cluster.from_broker(node) & cluster.to_broker(node)
    return cluster.replication(node, finding["follower"]) & cluster.replication(finding["follower"], node)
