"""A `command` with `consumes` processes every acknowledged record in the final logs of those topics.

It is violated if the consumer passed a record, and did not return to it within 2 s or half of `catch_up_s`, whichever is
longer, or before it exited. If the consumer has not reached a record, the verdict is unknown: it may only be slow. A record
that is acknowledged after the other workloads have stopped need not be processed. Only runs with such a consumer list
this invariant. While a killed consumer catches up, only what it has passed since its restart counts.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class ConsumersProcessRecords(Invariant):
    name = "consumers-process-records"
    kind = SAFETY
    expected = "your consumer processes every acknowledged record that is in the final log"
    source = "at-least-once delivery (Kafka's design, Message Delivery Semantics)"
    needs_records = True
    needs_consumers = True

    def check(self, history: History) -> Verdict:
        return analyse(history).consumers.verdict("no `command` workload has `consumes`")
