"""The earliest time at which an application can have written a record of its output."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from operator import itemgetter

from kcontroller_chaos.analysis.clients.applications.expectation import as_bytes
from kcontroller_chaos.history.operations import CLIENT_PRODUCE, INVOKE, OK, PRODUCE, TOPIC_READ
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord


class WriteTimes:
    """Finds the earliest time at which an output can have been written.

    A timestamp alone is not enough, because a relay may copy that of its input, as Kafka Streams does.
    """

    def __init__(self, history: History) -> None:
        self._history = history
        self._first_sent_us: dict[tuple[str, bytes | None], int] = {}
        self._seen_ends = defaultdict[tuple[str, int], list[tuple[int, int]]](list)
        self._read_us = 0
        for step in history.operations():
            if step["type"] == INVOKE and step["f"] in (PRODUCE, CLIENT_PRODUCE):
                self._first_sent_us.setdefault((step["topic"], as_bytes(step.get("value"))), step["t_us"])
            elif step["type"] == OK and step["f"] == TOPIC_READ:
                self._read_us = step["t_us"]
                for partition, end, t_us in sorted(step.get("seen_ends", ())):
                    self._seen_ends[step["topic"], partition].append((end, t_us))

    def earliest_us(self, output: ConsumedRecord, source: ConsumedRecord | None) -> int:
        """Returns the earliest time at which `output` can have been written, or 0 if nothing is known.

        `source` is the input that the record stands for.
        """
        sent_us = 0 if source is None else self._first_sent_us.get((source.topic, source.value), 0)
        return max(sent_us, self._absent_us(output), self._stamped_us(output))

    def _absent_us(self, record: ConsumedRecord) -> int:
        """Returns when the wait for the messages last saw the log without this record."""
        ends = self._seen_ends[record.topic, record.partition]
        count = bisect_right(ends, record.offset, key=itemgetter(0))
        return ends[count - 1][1] if count else 0

    def _stamped_us(self, record: ConsumedRecord) -> int:
        """Converts the timestamp with a ZooKeeper transaction, which has both clocks. One in the future is ignored."""
        if not self._history.txns:
            return 0
        txn = self._history.txns[-1]
        t_us: int = txn["t_us"] + (record.timestamp_ms - txn["time_ms"]) * 1000
        return t_us if t_us <= self._read_us else 0
