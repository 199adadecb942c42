"""A consumer receives only committed records: those below the high watermark of the same response.

A record at or above the high watermark is not committed, and a clean election may remove it.

Apache Kafka reads the high watermark before the records (Partition.readRecords), so a commit in between makes it too
low. On the `kafka` backend, such a record is a violation only if that broker's next response to the consumer still
does not cover it. Otherwise the record is listed as not checked.
"""

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class ReadsBelowHighWatermark(Invariant):
    name = "reads-below-high-watermark"
    kind = SAFETY
    expected = "every record that a consumer receives is below the response's high watermark"
    source = "Kafka's replication protocol (FetchIsolation.HIGH_WATERMARK)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.high_watermark, "no record was read")
