"""Every record that is read was produced to that partition, by an operation that did not fail."""

from __future__ import annotations

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.records.analysis import analyse


class OnlyProducedRecords(Invariant):
    name = "only-produced-records"
    kind = SAFETY
    expected = "every record that is read was produced to that partition, by an operation that did not fail"
    source = "Jepsen's Kafka workload (aborted read)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.origin, "no record was read")
