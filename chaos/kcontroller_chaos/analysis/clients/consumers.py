"""Compares what the consumers among the `command` clients processed with the acknowledged records in the final logs."""

from __future__ import annotations

from kcontroller_chaos.analysis.clients.applications import Application
from kcontroller_chaos.analysis.clients.causes import Causes
from kcontroller_chaos.analysis.clients.ledger import Ledger, PartitionLedger, Record, Tally
from kcontroller_chaos.analysis.clients.progress import Progress, Skip
from kcontroller_chaos.analysis.health.model import step_us
from kcontroller_chaos.history.operations import EXITED, OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.wording import abridge


class Consumers:
    """`skipped` and `reprocessed` are sums over the consumers, and None if they are not known."""

    def __init__(self, history: History, ledger: Ledger, causes: Causes) -> None:
        self.tally = Tally()
        self._history = history
        self._step_us = step_us(history)
        self._causes = causes
        self.reprocessed: int | None = None
        for name, application in ledger.applications.items():
            for topic in application.consumes:
                partitions = {tp: one for tp, one in sorted(ledger.partitions.items()) if tp.topic == topic}
                self._check_topic(name, application, topic, partitions)
        self.skipped = self.tally.violations or (None if self.tally.undecided or not self.tally.checks else 0)

    def _check_topic(
        self, name: str, application: Application, topic: str, partitions: dict[TopicPartition, PartitionLedger]
    ) -> None:
        checks = self.tally.checks
        spread = {value for one in partitions.values() for value in one.stray_values}
        for tp, partition in partitions.items():
            if times := [at_us for value in partition.produced if (at_us := application.processed.get((topic, value)))]:
                self.reprocessed = (self.reprocessed or 0) + sum(len(at_us) - 1 for at_us in times)
            if (log := partition.committed_log()) is None:
                self._doubt(self._causes.why_unread(tp))
            elif len(application.catch_up) < 2:
                self._doubt(f"the run ended before the consumer {name} had its time to catch up")
            else:
                self._check(name, application, tp, partition, log, spread)
        if self.tally.checks == checks:
            self._doubt(f"no acknowledged record of {topic!r} was due for the consumer {name}")

    def _check(
        self,
        name: str,
        application: Application,
        tp: TopicPartition,
        partition: PartitionLedger,
        log: list[Record],
        spread: set[str | None],
    ) -> None:
        """Any copy of a message counts. Tombstones and the values `spread` over partitions show no position."""
        first = {record.value: record.offset for record in reversed(log) if record.value is not None}
        last = {record.value: record.offset for record in log}
        times = {value: application.processed.get((tp.topic, value), ()) for value in first}
        progress = Progress((t_us, first[value]) for value in first if value not in spread for t_us in times[value])
        began, ended = application.catch_up
        # An acknowledgement from just before the wait may have been read after its start.
        due_us = began["t_us"] - self._step_us * (ended["type"] == OK)
        behind: list[str] = []
        for value, produced in partition.produced.items():
            is_late = (produced.oks[0][0] if produced.oks else produced).t_us > due_us
            if produced.outcome != OK or value not in first or (is_late and not times[value]):
                continue
            self.tally.checks += 1
            if times[value]:
                continue
            offset = last[value]
            skip = progress.skip_of(last[value])
            if skip is not None and value not in spread and self._is_final(skip, application):
                seen = f"the log has {value!r} at offset {offset}, but the consumer {name} never processed it"
                witness = {"value": value, "consumer": name, "t_us": skip.to_us}
                self.tally.violate(tp, offset, f"{seen}: {skip.describe(self._history)}", **witness)
            else:
                behind.append(f"{value!r} at offset {offset}")
        if behind:
            end = "it exited" if ended.get("error") == EXITED else "its `catch_up_s` had passed"
            self._doubt(f"the consumer {name} was still behind in {tp} when {end}: it lacks {abridge(behind, limit=1)}")

    def _is_final(self, skip: Skip, application: Application) -> bool:
        """A consumer with several threads may finish a record after later ones, so it gets time for that."""
        began, ended = application.catch_up
        wait_us = max(self._step_us, (ended["t_us"] - began["t_us"]) // 2)
        return ended.get("error") == EXITED or skip.to_us + wait_us <= ended["t_us"]

    def _doubt(self, why: str) -> None:
        self.tally.undecided = self.tally.undecided or why
