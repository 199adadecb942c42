"""An offset keeps the value that was acknowledged or read there, unless Kafka's protocol allows its loss.

Compares each read and each acknowledged offset with the final log. Without a final log, it compares the reads with each
other. A record that a consumer has read is committed, so `acks-below-all` does not excuse its loss.
"""

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class OneValuePerOffset(Invariant):
    name = "one-value-per-offset"
    kind = SAFETY
    expected = "an offset keeps the value that was acknowledged or read there, unless the protocol allows its loss"
    source = "KIP-101, KIP-279; Jepsen's Kafka workload (inconsistent offsets)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.values)
