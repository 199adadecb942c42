"""After healing, every live replica has the leader's log: the same values with the same leader epochs."""

from __future__ import annotations

from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.records.analysis import analyse


class ReplicasEqualAfterHealing(Invariant):
    name = "replicas-equal-after-healing"
    kind = LIVENESS
    expected = "every live replica has the same records as its leader"
    source = "KIP-101, KIP-279 (log divergence)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.replicas, "no replica was compared")
