"""A partition's leader is -1 or in the ISR, and only assigned replicas join the ISR.

A replica that is removed from the assignment may leave the ISR in a later write.

A new leader must also have been in the previous ISR, unless the config or a request allowed an unclean election. That is
checked in campaigns on the built-in nodes. A test's clients can send requests that are not recorded, and the default
differs between Kafka's releases. The rules for lost records (docs/2-other-uses/kafka-records.md) define when an
election was allowed.
"""

from collections.abc import Iterator

from kcontroller_chaos.analysis.clients.records.settings import Settings
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.history import RunStarted
from pytest_kcontroller.utils.text import format_item, format_value


class LeaderInIsr(Invariant):
    name = "leader-in-isr"
    kind = SAFETY
    expected = "the leader is -1 or in the ISR, only assigned replicas join it, and no forbidden election occurs"
    source = "kafka.controller.PartitionLeaderElectionAlgorithms; KIP-497 for changes of the ISR"
    on_kraft = True

    def check(self, history: History) -> Verdict:
        checks = 0
        found: list[Verdict] = []
        for change in facts_of(history).states:
            if change.state is None:
                continue
            checks += 1
            write = change.write
            leader = change.state.leader
            isr = list(change.state.isr)
            if change.assignments:
                assignment = change.assignments.get(change.tp.partition)
                replicas = list(assignment.replicas) if assignment else []
            else:
                replicas = isr  # there is no assignment to compare with

            last = change.last_readable
            isr_before = last.state.isr if last and last.state else ()
            leads_from_outside = leader != NO_LEADER and leader not in isr
            unassigned_joined = any(member not in replicas and member not in isr_before for member in isr)
            if leads_from_outside or unassigned_joined:
                seen = f"leader {format_value(leader)}, ISR {format_item(isr)}, assignment {format_item(replicas)}"
                witness = write.witness(leader=leader, isr=isr, assignment=replicas)
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of([*found, *_forbidden_elections(history, checks)], checks)


def _forbidden_elections(history: History, checks: int) -> Iterator[Violation]:
    if not history.of(RunStarted) or history.has_kafkas_controller:
        return
    settings = Settings(history)
    for change in facts_of(history).states:
        if change.state is None or change.before is None:
            continue
        write = change.write
        leader = change.state.leader
        before = list(change.before.isr)
        is_unclean = write.type == "set" and leader not in (NO_LEADER, *before)
        if is_unclean and write.own is not None and not settings.allows_unclean_election(change.tp.topic, write.t_us):
            yield Violation(
                checks=checks,
                seen=f"broker {leader} was elected from outside the ISR {format_item(before)}, "
                "which neither the config nor a request allowed",
                where=write.where,
                witness=write.witness(leader=leader, isr=before),
                aspect="forbidden-election",
            )
