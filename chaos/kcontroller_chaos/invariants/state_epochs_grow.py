"""A partition's epochs never decrease, each new leader has a higher leader epoch, and no state has a future controller
epoch.

Brokers order requests by leader epoch alone, so two leaders must not share one. A state must also not carry a
controller epoch that no election has written yet.
"""

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.cluster import LeaderAndIsr


class StateEpochsGrow(Invariant):
    name = "state-epochs-grow"
    kind = SAFETY
    expected = "leader epoch and controller epoch never decrease, and a new leader has a higher leader epoch"
    source = "kafka.controller.PartitionStateMachine.doElectLeaderForPartitions, kafka.api.LeaderAndIsr"

    def check(self, history: History) -> Verdict:
        checks = 0
        found: list[Verdict] = []
        for change in facts_of(history).states:
            if change.state is None:
                continue
            checks += 1
            write = change.write
            last = change.last_readable
            before = last.state if last else None
            seen = _problem(before, change.state, write.epoch)
            if seen is not None:
                witness = write.witness(before=last and last.write.state, now=write.state, newest_epoch=write.epoch)
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)


def _problem(before: LeaderAndIsr | None, now: LeaderAndIsr, newest_epoch: int) -> str | None:
    if now.controller_epoch > newest_epoch:
        return f"controller epoch {now.controller_epoch}, but the latest election wrote {newest_epoch}"
    if before is None:
        return None
    for name in ("leader_epoch", "controller_epoch"):
        if getattr(now, name) < getattr(before, name):
            return f"{name} {getattr(now, name)} after {getattr(before, name)}"
    if now.leader != before.leader and now.leader_epoch == before.leader_epoch:
        return f"leader {now.leader} after {before.leader}, both with leader epoch {now.leader_epoch}"
    return None
