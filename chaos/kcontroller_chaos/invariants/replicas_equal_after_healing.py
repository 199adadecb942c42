"""After healing, every live replica has the leader's log: the same values with the same leader epochs.

Reads each live replica's whole log, after the replicas have had time to catch up. The witness is the first offset that
differs. If all replicas are live, it is also a violation if a broker rejects the read, or if the high watermark stays
below the end of the log with a full ISR.

A leader that loses data during a controller failover may keep its leader epoch. Kafka's followers cannot detect that, and
keep their old records. The run counts such differences in `diverged_by_cause`, and the verdict is "never exercised".
"""

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class ReplicasEqualAfterHealing(Invariant):
    name = "replicas-equal-after-healing"
    kind = LIVENESS
    expected = "every live replica has the same records as its leader"
    source = "KIP-101, KIP-279 (log divergence)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.replicas, "no replica was compared")
