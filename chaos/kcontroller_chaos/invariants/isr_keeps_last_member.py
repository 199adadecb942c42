"""A partition's ISR never becomes empty: its last member stays in it even when that broker is dead.

That member alone is known to have every record.
"""

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import SAFETY, Verdict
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
        for change in facts_of(history).states:
            if change.state is None:
                continue
            checks += 1
            if not change.state.isr:
                witness = change.write.witness(leader=change.state.leader, isr=[])
                found.append(Verdict.violated(checks, seen="an empty ISR", where=change.write.where, witness=witness))
        return first_of(found, checks)
