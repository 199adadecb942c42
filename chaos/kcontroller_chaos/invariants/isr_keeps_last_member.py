"""A partition's ISR never becomes empty: its last member stays in it even when that broker is dead.

That member alone is known to have every record.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.liveness.violations import first_of
from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, is_state, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class IsrKeepsLastMember(Invariant):
    name = "isr-keeps-last-member"
    kind = SAFETY
    expected = "every ISR that is written has at least one member"
    source = "KAFKA-5083 (fixed in Kafka 1.1), KAFKA-708"

    def check(self, history: History) -> Verdict:
        checks = 0
        found: list[Verdict] = []
        for write in writes(history):
            if write.type not in WRITES or not is_state(write.path) or (state := write.state) is None:
                continue
            checks += 1
            if not state["isr"]:
                seen, witness = "an empty ISR", write.witness(leader=state["leader"], isr=[])
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)
