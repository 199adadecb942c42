"""Which records a fault with the effect `DataLoss` can have destroyed on one replica.

With the scope `unflushed`, a record is safe once the broker must have flushed it (docs/2-other-uses/kafka-records.md).
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.analysis.clients.records.entries import (
    Sighting,
)
from kcontroller_chaos.analysis.clients.records.settings import Settings
from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.analysis.tolerances import CLOCK_SLACK_US, WRITE_BACK_US
from kcontroller_chaos.effects import DataLoss, Exit, Halt, LogDirOffline, Pause, Starvation
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import ProcessExited
from pytest_kcontroller.model.kafka_config import LOG_FLUSH_INTERVAL_MESSAGES, LOG_FLUSH_INTERVAL_MS


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class DiskLoss:
    """A fault that may have taken records from one broker."""

    fault: FaultPeriod
    node: int
    until_us: int
    """The broker cannot have had a record that was sent later."""
    flushed_us: int
    """When the broker had last shut down cleanly."""
    stopped: Sequence[Span]
    """When other faults may have kept the broker from flushing on time."""

    def affects(self, tp: TopicPartition) -> bool:
        """Whether the loss may include this partition. A fault on several nodes has the evidence of only one."""
        evidence = self.fault.evidence or {}
        if evidence.get("node", self.node) != self.node:
            return True
        partitions = evidence.get("partitions")
        return not isinstance(partitions, list) or str(tp) in partitions

    @property
    def spares_flushed(self) -> bool:
        return all(effect.scope == "unflushed" for effect in self.fault.effects_of(DataLoss))


def disk_losses(history: History) -> list[DiskLoss]:
    """Returns a loss for each node of each fault that destroys data.

    That includes a fault whose injection failed, which may have had a part of its effect.
    """
    faults = [fault for fault in attempts(history) if fault.has(DataLoss)]
    return [_disk_loss(history, fault, node) for fault in faults for node in fault.nodes]


def _disk_loss(history: History, fault: FaultPeriod, node: int) -> DiskLoss:
    exits = [event for event in history.of(ProcessExited) if event["node"] == node]
    others = [other for other in attempts(history) if other is not fault and node in other.nodes]
    broken = [other.possible for other in others if other.has(Halt, LogDirOffline) or not other.declared]
    suspended = [other.possible for other in others if other.has(Exit, Pause, Starvation)]

    stopped_us = fault.end_us
    flushed_us = -FOREVER
    for event in exits:
        exit_us = event["t_us"]
        if exit_us >= fault.asked_us:
            if fault.has(Exit):
                stopped_us = min(stopped_us, exit_us)
        elif event["status"] == 0 and not _overlaps(broken, exit_us, exit_us):
            flushed_us = max(flushed_us, exit_us)

    return DiskLoss(
        fault=fault,
        node=node,
        until_us=max(fault.applied_us, stopped_us),
        flushed_us=flushed_us,
        stopped=[*broken, *suspended],
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Damage:
    """A `DiskLoss`, as it concerns one partition."""

    loss: DiskLoss
    topic: str
    settings: Settings
    joined_us: int
    """When the replica had last joined the ISR. It may have copied any record just before that."""
    newest: Sighting | None
    """The latest acknowledged record that the replica certainly had."""
    written: int
    """The number of records that had been sent, and so the greatest length of any replica's log."""

    @property
    def is_harmless(self) -> bool:
        """Whether the broker had flushed every append."""
        messages, wait_us = self._flush_limits(-FOREVER)
        return self.loss.spares_flushed and (messages == 1 or wait_us == 0)

    def can_have_destroyed(self, seen: Sighting) -> bool:
        """Whether the loss can have destroyed the record.

        `seen` must prove that the replica had the record, if it was in the ISR.
        """
        return seen.sent_us <= self.loss.until_us and not (self.loss.spares_flushed and self._was_flushed(seen))

    def _was_flushed(self, seen: Sighting) -> bool:
        messages, wait_us = self._flush_limits(seen.sent_us)
        if messages == 1 or wait_us == 0:
            return True

        # Enough later records have triggered `flush.messages`.
        newest = self.newest
        if newest is not None and newest.sent_us >= seen.t_us and 0 <= seen.offset <= newest.offset + 1 - messages:
            return True

        # Otherwise it takes a clean shutdown, `flush.ms` or the kernel's write-back.
        loss = self.loss
        appended_us = max(seen.t_us, self.joined_us) + CLOCK_SLACK_US
        if _overlaps(loss.stopped, seen.sent_us, appended_us + wait_us):
            wait_us = WRITE_BACK_US
        return appended_us < loss.flushed_us or appended_us + min(wait_us, WRITE_BACK_US) < loss.fault.asked_us

    def _flush_limits(self, since_us: int) -> tuple[int, int]:
        """Returns the greatest `flush.messages`, and `flush.ms` in microseconds, from `since_us` to the fault."""
        to_us = self.loss.until_us
        from_us = min(since_us, to_us)
        messages = max(self.settings.possible(LOG_FLUSH_INTERVAL_MESSAGES, self.topic, from_us, to_us))
        wait_ms = max(self.settings.possible(LOG_FLUSH_INTERVAL_MS, self.topic, from_us, to_us))
        return messages, wait_ms * 1000


def _overlaps(spans: Sequence[Span], from_us: int, to_us: int) -> bool:
    return any(start <= to_us and from_us <= end for start, end in spans)
