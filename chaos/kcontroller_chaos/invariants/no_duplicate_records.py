"""A record from an idempotent producer is in the final log at most once, however often it was retried.

The witness has both offsets. Duplicates from other producers are only counted, as `duplicates` in `records`.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class NoDuplicateRecords(Invariant):
    name = "no-duplicate-records"
    kind = SAFETY
    expected = "a record from an idempotent producer is in the final log at most once"
    source = "KIP-98 (idempotent producer)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.duplicates, "no producer is idempotent")
