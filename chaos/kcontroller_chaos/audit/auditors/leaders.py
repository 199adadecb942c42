"""Checks what partition leaders do against the model in `audit/leader`."""

from collections import defaultdict
from collections.abc import Callable
from typing import Any

from kcontroller_chaos.audit.auditor import Auditor, Findings, Observed
from kcontroller_chaos.audit.exchanges import Exchange
from kcontroller_chaos.audit.leader.brokers import KINDS, Brokers
from kcontroller_chaos.audit.leader.fetch import FetchRules
from kcontroller_chaos.audit.leader.isr import AnnouncementRules, IsrRules
from kcontroller_chaos.audit.leader.offsets import EpochEndRules, ListOffsetsRules
from kcontroller_chaos.audit.leader.partition import Broker
from kcontroller_chaos.audit.leader.produce import ProduceRules
from kcontroller_chaos.audit.leader.report import ERRORS, IN_TIME, ISR, RESPONSES, Report
from kcontroller_chaos.audit.logs import LogChange
from kcontroller_chaos.audit.roles import writer_node
from kcontroller_chaos.feed import Event
from pytest_kcontroller.model.history import ProduceDisturbed
from pytest_kcontroller.runtime.holds import AFTER_APPEND
from pytest_kcontroller.sim.tap import DiskChange
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ApiKey

_Rules = dict[tuple[str, Any], Callable[[Exchange, Broker], None]]
"""By stage and API."""


class LeaderAuditor(Auditor):
    """Checks each response about records, each append of a leader, and each request that a leader sends.

    - A leader appends only a requested batch that the topic's config and the producer's sequence allow, and only once.
    - With acks=all, it acknowledges a batch only while it leads, has a large enough ISR, and every broker that the
      controller may elect has fetched the batch.
    - Its high watermark never decreases. It is the lowest offset that the ISR and the joining followers have fetched.
    - Fetch, ListOffsets and OffsetForLeaderEpoch return what the log on its disk holds.
    - An error is returned exactly if the role, the leader epoch, the batch, the ISR, a timeout or the disk explains it,
      or a fault has injected it into that response. One injected after the append must meet the rules for a success.
    - It requests the removal of a follower only after replica.lag.time.max.ms of lag, and an addition only for a live
      follower that has fetched up to the high watermark and the start of the epoch.
    - It requests those changes, retries them, notifies silent followers and completes waiting requests in time.
    """

    invariants = (RESPONSES, ERRORS, ISR, IN_TIME)
    kinds = (*KINDS, ProduceDisturbed.kind)

    def __init__(self, observed: Observed, findings: defaultdict[str, Findings]) -> None:
        super().__init__(observed, findings)
        report = Report(observed, findings)
        brokers = Brokers(observed, report)
        isr = IsrRules(brokers, report)
        produce = ProduceRules(brokers, report)
        fetch = FetchRules(brokers, report, isr)
        announcements = AnnouncementRules(brokers, report, isr)
        brokers.on_epoch_end = isr.check_due
        self._brokers = brokers
        self._isr = isr
        self._produce = produce
        self._on_server: _Rules = {
            ("handled", ApiKey.LEADER_AND_ISR): brokers.leader_and_isr,
            ("handled", ApiKey.PRODUCE): produce.handled,
            ("answered", ApiKey.PRODUCE): produce.answered,
            ("abandoned", ApiKey.PRODUCE): produce.abandoned,
            ("handled", ApiKey.FETCH): fetch.handled,
            ("answered", ApiKey.FETCH): fetch.answered,
            ("abandoned", ApiKey.FETCH): fetch.abandoned,
            ("answered", ApiKey.LIST_OFFSETS): ListOffsetsRules(brokers, report).answered,
            ("answered", ApiKey.OFFSET_FOR_LEADER_EPOCH): EpochEndRules(brokers, report).answered,
            ("answered", ApiKey.BEGIN_QUORUM_EPOCH): announcements.answered,
        }
        self._on_client: _Rules = {
            ("sent", ApiKey.ALTER_PARTITION): isr.sent,
            ("received", ApiKey.ALTER_PARTITION): isr.received,
            ("abandoned", ApiKey.ALTER_PARTITION): isr.abandoned,
            ("sent", ApiKey.BEGIN_QUORUM_EPOCH): announcements.sent,
            ("received", ApiKey.BEGIN_QUORUM_EPOCH): announcements.received,
            ("abandoned", ApiKey.BEGIN_QUORUM_EPOCH): announcements.received,
        }

    def listener(self, method: str, subject: object) -> Callable[..., None] | None:
        on_server = self._on_server.get((method, subject))
        running = self._brokers.running
        if (rule := on_server or self._on_client.get((method, subject))) is None:
            return super().listener(method, subject)

        def check(exchange: Exchange) -> None:
            if (node := exchange.server if on_server else exchange.client) in running:
                rule(exchange, running[node])

        return check

    def event(self, event: Event) -> None:
        if event["kind"] != ProduceDisturbed.kind:
            self._brokers.apply(event)
        elif event["error"] and (broker := self._brokers.get(writer_node(event))):
            note = (
                self._produce.failed_after_append if event["error"] in AFTER_APPEND else self._produce.rejected_by_fault
            )
            note(broker, event["partitions"], ErrorCode[event["error"]])

    def disk(self, change: DiskChange) -> None:
        self._brokers.disk(change)

    def log(self, change: LogChange) -> None:
        if (broker := self._brokers.get(change.log.node)) is None or (led := broker.led.get(change.log.tp)) is None:
            return
        if change.operation in ("write", "delete"):
            self._brokers.log_replaced(broker, led)
        for stored in change.added:
            self._produce.appended(led, stored)

    def finish(self) -> None:
        for broker in self._brokers.running.values():
            for led in broker.led.values():
                self._isr.check_due(led, self.observed.now_us())
