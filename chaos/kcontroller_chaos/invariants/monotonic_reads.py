"""A consumer receives consecutive offsets, and goes back only after a loss that Kafka's protocol allows.

Each response must start at the requested offset and have no gap. A consumer may find its position truncated only if the
last record that it read has an allowed cause of loss. The witness names the `operation` in `operations.jsonl`.
"""

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class MonotonicReads(Invariant):
    name = "monotonic-reads"
    kind = SAFETY
    expected = "a consumer receives consecutive offsets, and goes back only after a loss that the protocol allows"
    source = "KIP-320; Jepsen's Kafka workload (nonmonotonic poll, poll skip)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.order, "no record was read")
