"""Histories: what happened in a run, read from its files. Checkers order by zxid or seq; time is for display."""

from __future__ import annotations

import pickle
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from operator import itemgetter
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.clocks import WallClockConverter, read_clock_steps
from kcontroller_chaos.history.committed import read_all
from kcontroller_chaos.history.lines import read_lines
from kcontroller_chaos.history.transactions import ZOOKEEPER, ZkTxn, txn_event
from kcontroller_chaos.history.upgrade import complete_events, is_legacy_history
from pytest_kcontroller.model.history import NodeMetadata, NodeStatus, ZkTree, encoded
from pytest_kcontroller.model.history.event import TOPICS, BatchLine, HistoryEvent, rows
from pytest_kcontroller.runtime.real import RunStart

Event = Mapping[str, Any]
Kind = str | type[HistoryEvent]
_ORDER = itemgetter("t_us", "writer", "seq")


@dataclass(frozen=True, eq=False)
class History:
    """All events by (t_us, writer, seq). Nobody changes them, so what was looked up once is kept.

    `cut` names lines that a killed writer left half, as FILE:LINE.

    `log_error` says why ZooKeeper's log could not be read; then nothing that is proven by it is known.
    """

    events: tuple[Event, ...]
    cut: tuple[str, ...] = ()
    log_error: str | None = None

    def of(self, *kinds: Kind) -> tuple[Event, ...]:
        """The events of these kinds, named or by their classes."""
        names = [kind if isinstance(kind, str) else kind.kind for kind in kinds]
        if len(names) == 1:
            return self._by_kind.get(names[0], ())
        return tuple(event for event in self.events if event["kind"] in names)

    def copy(self) -> History:
        """The same with events of its own, for code of others: `event["isr"].sort()` is soon written."""
        return replace(self, events=pickle.loads(pickle.dumps(self.events)))  # deepcopy takes many times as long

    def rows(self, *kinds: Kind) -> Iterator[Event]:
        """The same, a batch (`leader.elected` ...) partition by partition: each with its `topic`, `partition` and so on."""
        for event in self.of(*kinds):
            yield from rows(event)

    @cached_property
    def _by_kind(self) -> dict[str, tuple[Event, ...]]:
        found: dict[str, list[Event]] = {}
        for event in self.events:
            found.setdefault(event["kind"], []).append(event)
        return {kind: tuple(events) for kind, events in found.items()}

    @cached_property
    def txns(self) -> tuple[Event, ...]:
        """ZooKeeper's transactions in zxid order."""
        return tuple(sorted(self.of(ZkTxn), key=lambda event: int(event["zxid"])))

    @property
    def tree(self) -> Event | None:
        """What ZooKeeper held at the end; None: the run did not get there."""
        return next(reversed(self.of(ZkTree)), None)

    @cached_property
    def statuses(self) -> dict[int, Event]:
        """Node -> what it said of itself at the end, of those that ran then."""
        return self._at_the_end(NodeStatus)

    @cached_property
    def metadata(self) -> dict[int, Event]:
        """Node -> what it had been told at the end, of those that ran then."""
        return self._at_the_end(NodeMetadata)

    def _at_the_end(self, kind: type[HistoryEvent]) -> dict[int, Event]:
        """Since the look before, which ended with its tree: a test may look often, and a node that it has ended since then
        says nothing any more."""
        events = self.of(kind, ZkTree)
        trees = [at for at, event in enumerate(events) if event["kind"] == ZkTree.kind]
        since = trees[-2] if len(trees) > 1 else 0
        return {int(event["node"]): event for event in events[since:] if event["kind"] == kind.kind}


def read_history(directory: Path, *, log_error: str | None = None) -> History:
    """Reads `history/*.jsonl` in the current format. A half-written last line is left out and listed in `cut`.

    Raises UsageError for an invalid line, naming its file and number, and for a run of a newer schema."""
    legacy = is_legacy_history(directory)
    events: list[dict[str, Any]] = []
    cut: list[str] = []
    for path in sorted(directory.glob("*.jsonl")):
        found = read_lines(path, legacy=legacy)
        if found.invalid:
            raise found.invalid[0]
        events += found.events
        cut += [found.cut] if found.cut else []
    if legacy:
        complete_events(sorted(events, key=_ORDER), directory)
    return build_history(events, tuple(cut), log_error)


def build_history(events: Iterable[Event], cut: tuple[str, ...] = (), log_error: str | None = None) -> History:
    """The history of these events, as their lines would be read."""
    ordered = (BatchLine(event) if TOPICS in event else event for event in sorted(events, key=_ORDER))
    return History(tuple(ordered), cut, log_error)


def import_txn_log(run: Path, start: RunStart) -> int:
    """Writes history/zookeeper.jsonl from zookeeper/log.*; returns the number of transactions. Raises CorruptLogError."""
    txns, times = read_all(run / "zookeeper"), WallClockConverter(start, read_clock_steps(run / "history"))
    lines = [txn_event(txn, seq, times.of_txn(txn.zxid, txn.time_ms)) for seq, txn in enumerate(txns)]
    text = "".join(encoded(line) for line in lines)
    (run / "history").mkdir(exist_ok=True)
    (run / "history" / f"{ZOOKEEPER}.jsonl").write_text(text, encoding="utf-8")
    return len(txns)
