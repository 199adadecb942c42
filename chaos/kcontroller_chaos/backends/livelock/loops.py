"""Finds loops by counting, so a seed always gives the same finding (docs/4-internals/invariants.md, Livelocks)."""

import asyncio
import zlib
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from kcontroller_chaos.audit.exchanges import Connection, Exchange, Stage, node_of
from kcontroller_chaos.feed import Event
from pytest_kcontroller.model.history import ZkState
from pytest_kcontroller.runtime.scheduler import SAMPLE_INTERVAL, SimHandle, await_chain
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.utils.text import int_or_none
from pytest_kcontroller.wire.api_names import api_name
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ApiKey
from pytest_kcontroller.zookeeper.txn import Op
from pytest_kcontroller.zookeeper.znodes import REASSIGN_PARTITIONS, TOPICS, parse_state_path

# For each rule, the number of repetitions and the longest mean interval between them.
MAX_RESUMES = 50_000
RESUME_GAP_US = 50
MAX_READS = 3000
READ_GAP_US = 5000
MAX_REQUESTS = 300
REQUEST_GAP_US = 10_000
MAX_WRITES = 200
WRITE_GAP_US = 100_000

ALLOWANCE = 10
"""The repetitions that one input or one znode explains."""
SLACK = 50
"""The number of intervals by which a loop may fall behind before its count starts again."""
MAX_TRACKED = 50_000
SHOWN_FRAMES = 4

_PACING_SETTINGS = ("backoff.ms", "wait.max.ms", "lag.time.max.ms")
"""The endings of the settings that slow down a node's retries. A tiny value asks for a fast loop."""
_DATA_APIS = (ApiKey.PRODUCE, ApiKey.FETCH, ApiKey.LIST_OFFSETS, ApiKey.OFFSET_FOR_LEADER_EPOCH)
_REQUEST_BODY = 12
"""The position after the correlation id."""


class Loop(NamedTuple):
    rule: str
    seen: str
    since_us: int
    node: int | None
    subject: Mapping[str, object] = {}


@dataclass(slots=True)
class _Streak:
    content: object
    since_us: int
    inputs: int
    count: int = 0


class _Repetitions:
    """Counts how often each thing has repeated with the same content, at a mean interval below `gap_us`."""

    def __init__(self, gap_us: float) -> None:
        self._gap_us = gap_us
        self._streaks: dict[Hashable, _Streak] = {}
        self.inputs = 0
        """The number of inputs so far that can explain repetitions."""

    def add(self, key: Hashable, now_us: int, limit: int, count: int = 1, content: object = None) -> _Streak | None:
        """Returns the streak if it exceeds `limit` and the allowance of its inputs. The count then starts again."""
        streak = self._streaks.get(key)
        if (
            streak is None
            or streak.content != content
            or now_us - streak.since_us >= (streak.count + SLACK * count) * self._gap_us
        ):
            if len(self._streaks) >= MAX_TRACKED:
                self._streaks.clear()
            streak = self._streaks[key] = _Streak(content, now_us, self.inputs)
        streak.count += count
        return self._streaks.pop(key) if streak.count >= limit + ALLOWANCE * (self.inputs - streak.inputs) else None


class LoopDetector:
    """Calls `report` for each loop. `config` has the nodes' static Kafka settings."""

    def __init__(self, world: World, config: Mapping[str, Any], report: Callable[[Loop], None]) -> None:
        self._world = world
        self._report = report
        paces_ms = [int_or_none(str(value)) for key, value in config.items() if key.endswith(_PACING_SETTINGS)]
        # An ISR can change four times per replica.lag.time.max.ms.
        gap_us = min((ms * 1000 / 8 for ms in paces_ms if ms is not None), default=WRITE_GAP_US)
        never_waits = str(config.get("replica.fetch.min.bytes")) == "0"
        self._resumes = _Repetitions(RESUME_GAP_US)
        self._reads = _Repetitions(READ_GAP_US)
        self._requests = _Repetitions(0 if never_waits else min(REQUEST_GAP_US, gap_us))
        self._writes = _Repetitions(min(WRITE_GAP_US, gap_us))
        self._sessions: dict[int, int | None] = {}
        self._txns_seen = self._txns_counted = 0

    def exchanged(self, stage: Stage, exchange: Exchange) -> None:
        if stage == "handled":
            self._resumes.inputs += exchange.client is None
            if exchange.client is None:
                self._requests.inputs += 1
                self._reads.inputs += exchange.api not in _DATA_APIS
                self._writes.inputs += exchange.api not in (*_DATA_APIS, ApiKey.METADATA)
        elif stage == "received" and exchange.client is not None:
            self._count_transactions()
            key = (exchange.client, exchange.server, exchange.api)
            now_us = self._world.scheduler.now_us
            if streak := self._requests.add(key, now_us, MAX_REQUESTS, content=exchange.request_frame[_REQUEST_BODY:]):
                seen = (
                    f"node {exchange.client} sent node {exchange.server} the same {api_name(exchange.api)} request "
                    f"{_rate(streak, now_us)}, and last received {_outcome(exchange.response)}"
                )
                self._report(Loop("request", seen, streak.since_us, exchange.client))

    def connected(self, connection: Connection) -> None:
        if connection.client is not None:
            self._count_transactions()
            key = (connection.client, connection.server, connection.plane)
            now_us = self._world.scheduler.now_us
            if streak := self._requests.add(key, now_us, MAX_REQUESTS):
                seen = f"node {connection.client} connected to node {connection.server} {_rate(streak, now_us)}"
                self._report(Loop("request", seen, streak.since_us, connection.client))

    def sample(self, handle: SimHandle) -> None:
        """Counts a step that is about to run as SAMPLE_INTERVAL steps."""
        task = getattr(handle.callback, "__self__", None)
        if not isinstance(task, asyncio.Task) or (node := node_of(handle.loop.name)) is None:
            return
        self._count_transactions()
        now_us = self._world.scheduler.now_us
        size = ALLOWANCE * len(self._world.zookeeper.tree.znodes)
        key = (handle.loop.name, task.get_name())
        frames = await_chain(task)
        modules = [str(frame.f_globals.get("__name__")) for frame in frames]
        if streak := self._resumes.add(key, now_us, MAX_RESUMES + size, SAMPLE_INTERVAL):
            rule = "task"
            what = "resumed"
        elif any(".zookeeper." in module for module in modules) and (
            streak := self._reads.add(key, now_us, MAX_READS + size, SAMPLE_INTERVAL)
        ):
            rule = "reads"
            what = "waited for ZooKeeper"
        else:
            return
        own = [
            frame.f_code.co_qualname
            for frame, module in zip(frames, modules, strict=True)
            if not module.startswith(("asyncio", "pytest_kcontroller.runtime", "pytest_kcontroller.sim"))
        ]
        stack = " > ".join(own[-SHOWN_FRAMES:])
        seen = f"the task {task.get_name()!r} of node {node} {what} about {_rate(streak, now_us)}, in {stack}"
        self._report(Loop(rule, seen, streak.since_us, node))

    def _count_transactions(self) -> None:
        """A write is progress. One that is rejected is not, and a loop of accepted ones has its own rule."""
        txns = self._world.zookeeper.txns
        if len(txns) > self._txns_counted:
            accepted = sum(not txn.rejected for _, txn in txns[self._txns_counted :])
            self._txns_counted = len(txns)
            for repetitions in (self._resumes, self._reads, self._requests):
                repetitions.inputs += accepted

    def check_writes(self, events: Sequence[Event]) -> None:
        """Counts the writes since the last call. `events` are those since the last call."""
        for event in events:
            if (node := node_of(event["writer"])) is None:
                self._writes.inputs += 1  # a step of a fault or an admin action
            elif event["kind"] == ZkState.kind:
                self._sessions[int(event["session"], 16)] = node
        txns = self._world.zookeeper.txns[self._txns_seen :]
        self._txns_seen += len(txns)
        for t_us, txn in txns:
            if (node := self._sessions.get(txn.session)) is None or txn.type == "close-session":
                self._writes.inputs += 1
            elif not txn.rejected:
                for op in txn.ops:
                    if op.type != "check" and (streak := self._writes.add(_write_key(op), t_us, MAX_WRITES)):
                        self._report(self._write_loop(op, node, streak, t_us))

    def _write_loop(self, op: Op, node: int, streak: _Streak, t_us: int) -> Loop:
        recent = [
            logged_op
            for _, txn in self._world.zookeeper.txns[-MAX_WRITES:]
            for logged_op in txn.ops
            if logged_op.path == op.path
        ]
        steps = [
            logged_op.data.decode(errors="replace") if logged_op.data else logged_op.type
            for logged_op in recent
            if logged_op.type != "check"
        ]
        seen = f"the nodes wrote {op.path} {_rate(streak, t_us)}, with no fault or request to explain it"
        tp = parse_state_path(op.path or "")
        subject = {"path": op.path} if tp is None else {"topic": tp.topic, "partition": tp.partition}
        last = f"; the last writes: {', then '.join(step[:200] for step in steps[-2:])}" if steps else ""
        return Loop("writes", seen + last, streak.since_us, node, subject)


def _write_key(op: Op) -> Hashable:
    """New data is progress in a znode that lists many partitions."""
    lists_partitions = op.path == REASSIGN_PARTITIONS or (op.path or "").rpartition("/")[0] == TOPICS
    return (op.path, zlib.crc32(op.data or b"")) if lists_partitions else op.path


def _rate(streak: _Streak, now_us: int) -> str:
    return f"{streak.count:,} times in {(now_us - streak.since_us) / 1e6:g} s"


def _outcome(response: object) -> str:
    names = {code.value: code.name for code in ErrorCode}
    return next((names.get(code, f"error {code}") for code in _error_codes(response) if code), "no error")


def _error_codes(entry: object) -> list[int]:
    """Returns the error codes of a response and of its nested entries."""
    if isinstance(entry, list):
        return [code for part in entry for code in _error_codes(part)]
    nested = [getattr(entry, name, None) for name in ("responses", "topics", "partitions", "partition_errors")]
    return [getattr(entry, "error_code", 0), *(code for part in nested if part for code in _error_codes(part))]
