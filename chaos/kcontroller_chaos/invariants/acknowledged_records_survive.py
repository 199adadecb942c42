"""Every acknowledged record is in the final log, unless Kafka's protocol allows its loss.

Looks for each acknowledged value in its partition's final log. A loss with an allowed cause is counted, and is no
violation. The witness has the value, its offset, and the broker, leader epoch and time of the acknowledgement.
"""

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class AcknowledgedRecordsSurvive(Invariant):
    name = "acknowledged-records-survive"
    kind = SAFETY
    expected = "every acknowledged record is in the final log, unless the protocol allows its loss"
    source = "Kafka's replication protocol; KIP-101, KIP-966"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.survival)
