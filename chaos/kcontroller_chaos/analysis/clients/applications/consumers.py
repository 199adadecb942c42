"""Compares what the consumers among the `command` clients processed with the acknowledged records in the final logs."""

from __future__ import annotations

from collections.abc import Iterable

from kcontroller_chaos.analysis.clients.applications.progress import Progress, Skip
from kcontroller_chaos.analysis.clients.applications.restarts import last_restart
from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.commands import Application, missing_feature
from kcontroller_chaos.analysis.clients.records.entries import (
    PartitionLedger,
    Record,
)
from kcontroller_chaos.analysis.clients.records.ledger import Ledger
from kcontroller_chaos.analysis.clients.records.tally import Tally
from kcontroller_chaos.analysis.clients.records.values import describe_misprint, is_misprinted, quote_value
from kcontroller_chaos.analysis.health.model import step_us
from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.analysis.tolerances import STEP_US
from kcontroller_chaos.history.operations import EXITED, OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.wording import abridge


class Consumers:
    """Checks what each consumer processed.

    `skipped` and `reprocessed` are sums over the consumers, and None if they are not known.
    """

    def __init__(self, history: History, ledger: Ledger, causes: Causes) -> None:
        self.tally = Tally()
        self._history = history
        self._step_us = step_us(history)
        self._causes = causes
        self.reprocessed: int | None = None
        self.first_reprocessed = ""
        self._restarts = {name: last_restart(history, name) for name in ledger.applications}
        self._why_behind = {name: restart.why_behind() for name, restart in self._restarts.items() if restart}
        for name, application in ledger.applications.items():
            for topic in application.consumes:
                partitions = {tp: partition for tp, partition in sorted(ledger.partitions.items()) if tp.topic == topic}
                if ledger.has_exact_values and _has_misprinted(application, topic, partitions.values()):
                    self.tally.doubt(describe_misprint(f"the consumer {name}", topic))
                    continue
                if ledger.has_exact_values and topic in ledger.misreported:
                    self.tally.doubt(ledger.misreported[topic])
                self._check_topic(name, application, topic, partitions)

        self.skipped: int | None = self.tally.violations
        if not self.skipped and (self.tally.undecided or not self.tally.checks):
            self.skipped = None

    def _check_topic(
        self, name: str, application: Application, topic: str, partitions: dict[TopicPartition, PartitionLedger]
    ) -> None:
        checks = self.tally.checks
        spread = {value for partition in partitions.values() for value in partition.stray_values}
        for tp, partition in partitions.items():
            for value in partition.produced:
                if times_us := application.processed.get((topic, value)):
                    self.reprocessed = (self.reprocessed or 0) + len(times_us) - 1
                    if len(times_us) > 1 and not self.first_reprocessed:
                        when = f"at {seconds(times_us[0])} and again at {seconds(times_us[1])}"
                        self.first_reprocessed = f"the consumer {name} processed {quote_value(value)} of {tp} {when}"

            log = partition.committed_log()
            if log is None:
                self.tally.doubt(self._causes.why_unread(tp))
            elif len(application.catch_up) < 2:
                self.tally.doubt(f"the run ended before the consumer {name} had its time to catch up")
            else:
                self._check(name, application, tp, partition, log, spread)
        if self.tally.checks == checks:
            self.tally.doubt(f"no acknowledged record of {topic!r} was due for the consumer {name}")

    def _check(
        self,
        name: str,
        application: Application,
        tp: TopicPartition,
        partition: PartitionLedger,
        log: list[Record],
        spread: set[str | None],
    ) -> None:
        """Checks that the consumer processed each acknowledged message of the partition.

        Any copy of a message counts. Tombstones and the values `spread` over partitions show no position.
        """
        first_offsets = {record.value: record.offset for record in reversed(log) if record.value is not None}
        last_offsets = {record.value: record.offset for record in log}
        processed_us = {value: application.processed.get((tp.topic, value), ()) for value in first_offsets}
        positions = []
        for value, offset in first_offsets.items():
            if value not in spread:
                for t_us in processed_us[value]:
                    positions.append((t_us, offset))
        progress = Progress(sorted(positions))  # steps that were read together have one time
        restart = self._restarts[name]
        catching_up = self._why_behind.get(name)
        is_passed_again = restart.passed_over(positions) if restart and catching_up else None

        began, ended = application.catch_up
        due_us = began["t_us"]
        if ended["type"] == OK:  # an acknowledgement from just before the wait may have been read after its start
            due_us -= self._step_us

        behind: list[str] = []
        for value, produced in partition.produced.items():
            if produced.outcome != OK or value not in first_offsets:
                continue
            if processed_us[value]:
                self.tally.checks += 1
                continue
            if produced.first_acknowledged_us > due_us:
                continue

            self.tally.checks += 1
            offset = last_offsets[value]
            may_reach = is_passed_again is not None and not is_passed_again(offset)
            skip = None if may_reach else progress.skip_of(offset)
            if skip is not None and value not in spread and self._is_final(skip, application):
                seen = (
                    f"the log has {quote_value(value)} at offset {offset}, but the consumer {name} never processed it"
                )
                witness = {"value": value, "consumer": name, "t_us": skip.to_us}
                self.tally.violate(tp, offset, f"{seen}: {skip.describe(self._history)}", **witness)
            else:
                behind.append(f"{quote_value(value)} at offset {offset}")
        if behind and not application.processed and (why := missing_feature(self._history)):
            self.tally.doubt(f"the consumer {name} processed nothing, and {why}")
        elif behind and catching_up:
            self.tally.doubt(f"the consumer {name} lacks {abridge(behind, limit=1)} in {tp}; {catching_up}")
        elif behind:
            end = "it exited" if ended.get("error") == EXITED else "its `catch_up_s` had passed"
            self.tally.doubt(
                f"the consumer {name} was still behind in {tp} when {end}: it lacks {abridge(behind, limit=1)}"
            )

    def _is_final(self, skip: Skip, application: Application) -> bool:
        """Whether the consumer can no longer return to the skipped record.

        A consumer with several threads may finish a record after later ones, so it gets time for that.
        """
        began, ended = application.catch_up
        scale = self._step_us / STEP_US
        limit_us = round(application.catch_up_s * scale * 1e6)  # the wait is longer after a kill
        waited_us = min(ended["t_us"] - began["t_us"], limit_us)
        wait_us = max(self._step_us, waited_us // 2)
        return ended.get("error") == EXITED or skip.to_us + wait_us <= ended["t_us"]


def _has_misprinted(application: Application, topic: str, partitions: Iterable[PartitionLedger]) -> bool:
    printed = {value for name, value in application.processed if name == topic}
    stored = {value for partition in partitions for value in partition.values_read()}
    return is_misprinted(printed, stored, stored - printed)
