"""Checks that brokers flush their logs as the topics' configs require."""

from collections import defaultdict
from dataclasses import replace
from typing import NamedTuple

from kcontroller_chaos.analysis.health.impairments import Part
from kcontroller_chaos.analysis.intervals import FOREVER, Span, Stretches, seconds
from kcontroller_chaos.audit.auditor import Findings, Observed, Skip
from kcontroller_chaos.audit.auditors._deadlines import Deadlines
from kcontroller_chaos.audit.auditors._storage import StorageAuditor, log_dir_of
from kcontroller_chaos.audit.configs import Configs
from kcontroller_chaos.audit.logs import LogChange, StoredLog
from kcontroller_chaos.audit.roles import writer_node
from kcontroller_chaos.checking import accepted
from kcontroller_chaos.feed import Event
from kcontroller_chaos.history.transactions import ZkTxn
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import NodeStopping, ZkState
from pytest_kcontroller.model.kafka_config import LOG_FLUSH_INTERVAL_MESSAGES, LOG_FLUSH_INTERVAL_MS, MAX_LONG
from pytest_kcontroller.utils.text import int_or_none

NOTIFICATION_US = 50_000
"""The time in which a healthy broker reads a changed config."""
TIMER_US = 1000
_SETTINGS = {"flush.messages": LOG_FLUSH_INTERVAL_MESSAGES, "flush.ms": LOG_FLUSH_INTERVAL_MS}
_CORRUPT = Skip("append", "a config znode was corrupt")
_REGISTRATIONS = "/brokers/ids/"


class _Due(NamedTuple):
    """A flush that the topic config `key` requires by `deadline_us`, because of an append."""

    key: str
    limit: int
    appended_us: int
    deadline_us: int
    records: int


class Flushes(StorageAuditor):
    """The rules:

    - `flush.messages`: an append that leaves this number of records unflushed is flushed at once, and so before its
      acknowledgement or the next Fetch.
    - `flush.ms`: an append is flushed within this time, unless the broker is paused.
    - `shutdown`: a broker that stops on request flushes all its logs.

    The config at the time of the append applies. A broker may use an earlier config until it has had the time to read
    the new one from ZooKeeper.
    """

    invariants = ("flushes-in-time",)
    kinds = (*StorageAuditor.kinds, *Deadlines.KINDS, ZkTxn.kind, ZkState.kind, NodeStopping.kind)

    def __init__(self, observed: Observed, findings: defaultdict[str, Findings]) -> None:
        super().__init__(observed, findings)
        self._deadlines = Deadlines(self.report, observed.settings.session_timeout_ms)
        self._configs = Configs(observed.settings.config)
        self._limits: dict[tuple[int, str, str], int] = {}
        self._due: dict[tuple[StoredLog, str], _Due] = {}
        self._overdue: list[tuple[StoredLog, _Due, int]] = []
        self._disconnected: defaultdict[int | None, list[Span]] = defaultdict(list)
        self._unregistered: set[int | None] = set()
        self._serving: set[int | None] = set()

    def event(self, event: Event) -> None:
        if (kind := event["kind"]) == ZkTxn.kind:
            self._transaction(event)
            return
        super().event(event)
        self._deadlines.add(event)
        if kind == ZkState.kind:
            node = writer_node(event)
            if event["state"] in ("expired", "closed"):
                self._unregistered.add(node)
            self._set_connected(node, event["state"] == "connected" and node not in self._unregistered, event["t_us"])
        elif kind == NodeStopping.kind and not event["error"] and (stopping := int(event["node"])) in self._serving:
            for log in self.live_logs(stopping):
                self.report.checks += 1
                if unflushed := log.end_offset - log.flushed_offset:
                    seen = f"broker {log.node} shut down cleanly with {unflushed} unflushed records of {log.tp}"
                    self.report.add("shutdown", seen, log.node, log.tp, t_us=event["t_us"])

    def _set_connected(self, node: int | None, connected: bool, t_us: int) -> None:
        periods = self._disconnected[node]
        if periods and periods[-1][1] == FOREVER:
            periods[-1] = periods[-1][0], t_us if connected else FOREVER
        elif not connected:
            periods.append((t_us, FOREVER))

    def _transaction(self, txn: Event) -> None:
        self._configs.apply(txn)
        self._limits.clear()
        for op in accepted(txn):
            if (path := op["path"]).startswith(_REGISTRATIONS) and op["type"] != "delete":
                self._unregistered.discard(node := int_or_none(path.removeprefix(_REGISTRATIONS)))
                self._set_connected(node, True, txn["t_us"])

    def _limit_at(self, node: int, topic: str, key: str, t_us: int) -> int:
        setting = _SETTINGS[key]
        for versions, name in zip(self._configs.versions(node, topic), (key, setting.name, setting.name), strict=True):
            values = next((values for since_us, values in reversed(versions) if since_us <= t_us), {})
            if values is None:  # with a corrupt config, the broker may have any values
                return MAX_LONG
            if (limit := setting.parse(values.get(name))) is not None:
                return limit
        return setting.of(self.observed.settings.config)

    def role_changed(self, node: int, tp: TopicPartition, t_us: int) -> None:
        self._serving.add(node)

    def logs_closed(self, node: int, directory: str | None, t_us: int) -> None:
        for log in self.stored.get(node, {}).values():
            if directory in (None, log_dir_of(log)):
                self._end(log, t_us)
        if directory is None:
            self._serving.discard(node)

    def changed(self, change: LogChange) -> None:
        log = change.log
        now_us = self.observed.now_us()
        if log.flushed_offset == log.end_offset:
            self._end(log, now_us)
        elif change.operation == "append":
            self._serving.add(log.node)
            if self._configs.is_corrupt(log.node, log.tp.topic):
                self.report.skip(_CORRUPT, log.tp)
            for key in _SETTINGS:
                self._appended(log, key, now_us)

    def _appended(self, log: StoredLog, key: str, now_us: int) -> None:
        if (limit := self._limits.get(cached := (log.node, log.tp.topic, key))) is None:
            limit = self._limits[cached] = self._limit_at(*cached, now_us)
        if limit == MAX_LONG:
            return
        self.report.checks += 1
        records = log.end_offset - log.flushed_offset
        if key == "flush.messages" and records < limit:
            return
        deadline_us = now_us + (limit * 1000 + TIMER_US if key == "flush.ms" and limit else 0)
        due = self._due.get((log, key))
        if due is not None and due.deadline_us < now_us:
            self._overdue.append((log, due, now_us))
        elif due is not None and due.deadline_us <= deadline_us:
            return
        self._due[log, key] = _Due(key, limit, now_us, deadline_us, records)

    def _end(self, log: StoredLog, t_us: int) -> None:
        for key in _SETTINGS:
            if (due := self._due.pop((log, key), None)) is not None and due.deadline_us < t_us:
                self._overdue.append((log, due, t_us))

    def finish(self) -> None:
        for log, _ in list(self._due):
            self._end(log, self.observed.now_us())
        for log, due, until_us in self._overdue:
            running = self._deadlines.working(Part.PROCESS, node=log.node)
            t_us = self._deadlines.missed(running, (due.appended_us, until_us), due.deadline_us, TIMER_US)
            if t_us is not None and self._knew_config(log, due, until_us, running):
                left = f"{due.records} records" if due.key == "flush.messages" else "an append"
                duration = seconds(until_us - due.appended_us)
                seen = f"broker {log.node} left {left} of {log.tp} unflushed for {duration}, with {due.key}={due.limit}"
                self.report.add(due.key, seen, log.node, log.tp, t_us=t_us)

    def _knew_config(self, log: StoredLog, due: _Due, until_us: int, running: Stretches) -> bool:
        """Whether every config that the broker can have had at the append required the flush."""
        node = log.node
        topic = log.tp.topic

        def permits(limit: int) -> bool:
            if due.key == "flush.messages":
                return due.records < limit
            return running.overdue(due.appended_us, until_us, limit * 1000, TIMER_US) is None

        changes = sorted(
            t_us for versions in self._configs.versions(node, topic) for t_us, _ in versions if t_us <= due.appended_us
        )
        stricter = [t_us for t_us in changes if permits(self._limit_at(node, topic, due.key, t_us - 1))]
        if not stricter:
            return True
        connected = self._deadlines.working(Part.PROCESS, Part.ZOOKEEPER, node=node)
        slow = (slowdown[:2] for slowdown in connected.slowdowns)
        gaps = (*slow, *((from_us, to_us + 1) for from_us, to_us in self._disconnected[node]))
        needs = replace(connected, slowdowns=()).without(gaps)
        recovery_us = self.observed.settings.session_timeout_ms * 1000  # a broken connection can go unnoticed
        span = stricter[-1] - recovery_us, due.appended_us
        return self._deadlines.missed(needs, span, stricter[-1] + NOTIFICATION_US, recovery_us) is not None
