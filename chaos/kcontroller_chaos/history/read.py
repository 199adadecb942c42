"""Reads the history of a run from its files. Invariants order events by zxid or `seq`; times are for display."""

import pickle
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from operator import itemgetter
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.clocks import WallClockConverter, read_clock_steps, read_commit_delays
from kcontroller_chaos.history.committed import read_all
from kcontroller_chaos.history.kraft import restate
from kcontroller_chaos.history.lines import KnownLines, as_line, read_lines
from kcontroller_chaos.history.operations import FILE_NAME, Operation, OperationsFile
from kcontroller_chaos.history.transactions import ZOOKEEPER, ZkTxn
from kcontroller_chaos.history.txn_cache import TxnCache
from kcontroller_chaos.history.typed import ZkTreeLine, ZkTxnLine, returns_lines, yields_rows
from kcontroller_chaos.history.upgrade import SCHEMA, complete_events, is_legacy_history, stored_schema, with_codes
from pytest_kcontroller.model.history import (
    NodeMetadata,
    NodeStarted,
    NodeStatus,
    RunControllers,
    RunKafka,
    RunKraft,
    ZkTree,
)
from pytest_kcontroller.model.history.event import HistoryEvent, rows
from pytest_kcontroller.runtime.real import RunStart

Event = Mapping[str, Any]
Kind = str | type[HistoryEvent]
_ORDER = itemgetter("t_us", "writer", "seq")
_RECORDS_KAFKA = 24
"""The first schema with `run.kafka`."""


@dataclass(frozen=True, eq=False)
class History:
    r"""All events of a run, sorted by (`t_us`, `writer`, `seq`). Do not modify them, because lookups are cached.

    `cut` lists the half-written last lines of killed writers, as FILE:LINE. If ZooKeeper's log could not be read,
    `log_error` has the reason, and every invariant's verdict is `unknown`.
    """

    events: tuple[Event, ...]
    cut: tuple[str, ...] = ()
    log_error: str | None = None
    operation_source: Iterable[Operation] = field(default=(), repr=False)
    """What `operations` iterates over, once per call: a file reader, or a list in a test."""
    schema: int = SCHEMA
    """The schema in which the run was written, or 0 for 0.1.0. Events of a later schema are missing, whatever happened."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "events", tuple(map(with_codes, self.events)))  # for events that a test built

    def operations(self) -> Iterator[Operation]:
        """Yields the steps of the client operations in order, without loading them all (docs/4-internals/formats.md).

        Raises UsageError, naming the file and line, if a step is damaged.
        """
        return iter(self.operation_source)

    @returns_lines
    def of(self, *kinds: Kind) -> tuple[Event, ...]:
        """Returns the events of these kinds, given as names or as event classes.

        If the only argument is a class, type checkers know the events' fields.
        """
        names = tuple([kind if isinstance(kind, str) else kind.kind for kind in kinds])
        if (found := self._selections.get(names)) is None:
            positions = sorted(at for name in dict.fromkeys(names) for at in self._positions.get(name, ()))
            found = self._selections[names] = tuple(map(self.events.__getitem__, positions))
        return found

    def copy(self) -> History:
        """Returns a deep copy for plugin code, which might modify an event with `event["isr"].sort()` or the like."""
        return replace(self, events=pickle.loads(pickle.dumps(self.events)))  # many times faster than deepcopy

    @yields_rows
    def rows(self, *kinds: Kind) -> Iterator[Event]:
        """Like `of`, but yields one row per partition for a batch event such as `leader.elected`."""
        for event in self.of(*kinds):
            yield from rows(event)

    @cached_property
    def _positions(self) -> dict[str, list[int]]:
        """Kind -> the indexes of its events."""
        positions: dict[str, list[int]] = {}
        for at, event in enumerate(self.events):
            positions.setdefault(event["kind"], []).append(at)
        return positions

    @cached_property
    def _selections(self) -> dict[tuple[str, ...], tuple[Event, ...]]:
        """The results of `of` so far."""
        return {}

    @cached_property
    def txns(self) -> tuple[ZkTxnLine, ...]:
        """ZooKeeper's transactions in zxid order."""
        return tuple(sorted(self.of(ZkTxn), key=lambda event: int(event["zxid"])))

    @property
    def tree(self) -> ZkTreeLine | None:
        """The `zk.tree` event with ZooKeeper's final state, or None if the run did not finish."""
        return next(reversed(self.of(ZkTree)), None)

    @cached_property
    def controllers(self) -> tuple[int, ...]:
        """The ids of the nodes that only control. Empty unless the cluster has `controllers`."""
        return tuple(node for event in self.of(RunControllers) for node in event["nodes"])

    @property
    def on_kafka(self) -> bool:
        """Whether the brokers are Apache Kafka's. Older runs show that only by the lack of built-in brokers."""
        if self.schema < _RECORDS_KAFKA:
            return bool(self.controllers) or not self.of(NodeStarted)
        return bool(self.controllers or self.of(RunKafka, RunKraft))

    @property
    def has_kafkas_controller(self) -> bool:
        """Whether no node is built in, so that none reports its own state."""
        return self.on_kafka and not self.controllers

    @property
    def is_kraft(self) -> bool:
        """Whether the cluster is one of Kafka 4. Its `zk.txn` events restate the controller's log."""
        return bool(self.of(RunKraft))

    @property
    def coordinator(self) -> str:
        """Names what keeps the nodes' sessions and the cluster's state, for messages."""
        return "the controller" if self.is_kraft else "ZooKeeper"

    @cached_property
    def statuses(self) -> dict[int, Event]:
        """The final `node.status` event of each node that was running at the end."""
        return self._last_snapshot(NodeStatus)

    @cached_property
    def metadata(self) -> dict[int, Event]:
        """The final `node.metadata` event of each node that was running at the end."""
        return self._last_snapshot(NodeMetadata)

    def _last_snapshot(self, kind: type[HistoryEvent]) -> dict[int, Event]:
        """Returns events of the last snapshot only. A test may take several, and may kill a node in between."""
        events = self.of(kind, ZkTree)
        trees = [at for at, event in enumerate(events) if event["kind"] == ZkTree.kind]
        since = trees[-2] if len(trees) > 1 else 0
        return {int(event["node"]): event for event in events[since:] if event["kind"] == kind.kind}


def read_history(
    directory: Path,
    *,
    log_error: str | None = None,
    validated: dict[bytes, dict[str, Any]] | None = None,
    known: KnownLines | None = None,
) -> History:
    """Reads `history/*.jsonl` in the current format. A half-written last line is left out and listed in `cut`.

    Raises UsageError for an invalid line, naming its file and number, and for a run of a newer schema.
    `validated` and `known` are as for `read_lines`.
    """
    legacy = is_legacy_history(directory)
    events: list[dict[str, Any]] = []
    cut: list[str] = []
    for path in sorted(directory.glob("*.jsonl")):
        file = read_lines(path, legacy=legacy, validated=validated, known=known)
        if file.invalid:
            raise file.invalid[0]
        events += file.events
        cut += [file.cut] if file.cut else []
    if legacy:
        complete_events(sorted(events, key=_ORDER), directory)
    if any(event["kind"] == RunKraft.kind for event in events):
        events, problem = restate(events)
        log_error = log_error or problem
    history = build_history(events, tuple(cut), log_error, OperationsFile(directory.parent / FILE_NAME))
    return replace(history, schema=0 if legacy else stored_schema(directory.absolute().parent))


def build_history(
    events: Iterable[Event],
    cut: tuple[str, ...] = (),
    log_error: str | None = None,
    operations: Iterable[Operation] = (),
) -> History:
    """Builds a history from events in any order, as if they had been read from files."""
    ordered = map(as_line, sorted(events, key=_ORDER))
    return History(tuple(ordered), cut, log_error, operations)


def import_txn_log(run: Path, start: RunStart, cache: TxnCache | None = None) -> int:
    """Converts zookeeper/log.* to history/zookeeper.jsonl and returns the transaction count. Raises CorruptLogError."""
    cache = cache or TxnCache()
    txns = read_all(run / "zookeeper", cache.decode)
    times = WallClockConverter(start, read_clock_steps(run / "history"))
    delays = read_commit_delays(run / "history")
    lines = []
    for seq, txn in enumerate(txns):
        if txn.zxid in delays:
            times.advance_to(delays[txn.zxid])
        lines.append(cache.line(txn, seq, times.of_txn(txn.zxid, txn.time_ms)))
    text = "".join(lines)
    (run / "history").mkdir(exist_ok=True)
    (run / "history" / f"{ZOOKEEPER}.jsonl").write_text(text, encoding="utf-8", newline="\n")
    return len(txns)
