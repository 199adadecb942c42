"""Counts the operations that clients completed, while another reader passes over them."""

from collections import Counter
from collections.abc import Iterable, Iterator

from kcontroller_chaos.history.operations import (
    ADMIN_REQUEST,
    CATCH_UP,
    CLIENT_CONSUME,
    CONSUME,
    EXPECT,
    FINAL_READ,
    OK,
    READ_REPLICA,
    TOPIC_READ,
    Operation,
)

_CHECKS = (FINAL_READ, READ_REPLICA, CATCH_UP, TOPIC_READ, EXPECT)
"""The harness's own operations, which are not part of the load."""


class Completed:
    """Counts the completed operations.

    A consumer counts records, not polls, and processing a record again does not count.
    """

    def __init__(self) -> None:
        self.counts = Counter[str]()
        """By workload and operation."""
        self.admin_topics: set[object] = set()
        """The short-lived topics of `admin_client`."""

    def counting(self, steps: Iterable[Operation]) -> Iterator[Operation]:
        processed: set[object] = set()
        for step in steps:
            yield step
            if step["f"] == ADMIN_REQUEST:
                self.admin_topics.add(step.get("topic"))
            if step["type"] != OK or step["f"] in _CHECKS:
                continue
            name = f"{step['workload']}: {step['f']}"
            if step["f"] == CONSUME:
                self.counts[name] += len(step["records"])
            elif step["f"] == CLIENT_CONSUME:
                record = (name, step["topic"], step.get("value"))
                if record not in processed:
                    processed.add(record)
                    self.counts[name] += 1
            else:
                self.counts[name] += 1
