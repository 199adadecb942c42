"""A record is in the final log no more often than it was sent, and only once if its producer is idempotent.

The built-in producer without idempotence resends only what was certainly not written, so a second copy is the broker's
fault. A plugin's producer may record `resends`; otherwise its duplicates are only counted, as `duplicates` in `records`.
"""

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class NoDuplicateRecords(Invariant):
    name = "no-duplicate-records"
    kind = SAFETY
    expected = "a record is in the final log at most once, unless a producer without idempotence resent it"
    source = "KIP-98 (idempotent producer)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.duplicates, "no record is in a final log")
