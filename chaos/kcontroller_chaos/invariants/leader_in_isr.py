"""A partition's leader is -1 or in the ISR, and only assigned replicas join the ISR.

A replica that is removed from the assignment may leave the ISR in a later write.

A new leader must also have been in the previous ISR, unless the config or a request allowed an unclean election. That is
checked in campaigns on the built-in nodes. A test's clients can send requests that are not recorded, and the default
differs between Kafka's releases. The rules for lost records (docs/invariants.md) define when an election was allowed.
"""

from __future__ import annotations

from collections.abc import Iterator

from kcontroller_chaos.analysis.clients.settings import Settings
from kcontroller_chaos.analysis.liveness.violations import WRONG_WRITES, Violation, first_of
from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, assigned_replicas, is_topic, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.history import NodeStarted, RunStarted
from pytest_kcontroller.model.text import format_item, format_value
from pytest_kcontroller.zookeeper.znodes import parse_state_path

LOSSES = ("acknowledged-records-survive", "monotonic-reads", "one-value-per-offset", "replicas-equal-after-healing")
"""The invariants that report the harm of a forbidden election. Each names only its first partition."""


class LeaderInIsr(Invariant):
    name = "leader-in-isr"
    kind = SAFETY
    expected = "the leader is -1 or in the ISR, only assigned replicas join it, and no forbidden election occurs"
    source = "kafka.controller.PartitionLeaderElectionAlgorithms; KIP-497 for changes of the ISR"

    def check(self, history: History) -> Verdict:
        assigned: dict[str, dict[int, list[int]]] = {}
        in_sync: dict[tuple[str, int], list[int]] = {}
        checks = 0
        found: list[Verdict] = []
        for write in writes(history):
            if write.type not in WRITES:
                in_sync.pop(parse_state_path(write.path) or ("", 0), None)
                continue
            if is_topic(write.path):
                assigned[write.path.rpartition("/")[2]] = assigned_replicas(write.data)
            if (tp := parse_state_path(write.path)) is None or (state := write.state) is None:
                continue
            checks += 1
            leader, isr = state["leader"], state["isr"]
            known = assigned.get(tp.topic)  # empty if the topic znode is unreadable
            replicas = known.get(tp.partition, []) if known else isr
            before, in_sync[tp] = in_sync.get(tp, []), isr
            if (leader != NO_LEADER and leader not in isr) or any(r not in replicas and r not in before for r in isr):
                seen = f"leader {format_value(leader)}, ISR {format_item(isr)}, assignment {format_item(replicas)}"
                witness = write.witness(leader=leader, isr=isr, assignment=replicas)
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of([*found, *_forbidden_elections(history, checks)], checks)


def _forbidden_elections(history: History, checks: int) -> Iterator[Violation]:
    if not history.of(RunStarted) or not history.of(NodeStarted):
        return
    settings, times = Settings(history), {txn["zxid"]: txn["t_us"] for txn in history.txns}
    in_sync: dict[str, list[int]] = {}
    for write in writes(history):
        if (tp := parse_state_path(write.path)) is None:
            continue
        before = in_sync.pop(write.path, None)
        if write.type not in WRITES or (state := write.state) is None:
            continue
        leader, in_sync[write.path] = state["leader"], state["isr"]
        is_unclean = before is not None and write.type == "set" and leader not in (NO_LEADER, *before)
        if is_unclean and write.own is not None and not settings.allows_unclean_election(tp.topic, times[write.zxid]):
            yield Violation(
                checks=checks,
                seen=f"broker {leader} was elected from outside the ISR {format_item(before)}, "
                "which neither the config nor a request allowed",
                where=write.where,
                witness=write.witness(leader=leader, isr=before),
                follows_from=WRONG_WRITES,
                same_as=LOSSES,
            )
