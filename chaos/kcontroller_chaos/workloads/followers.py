"""Follows an application's topics and sinks during a run, and notes when each message first appeared."""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Hashable
from contextlib import closing
from dataclasses import dataclass
from itertools import islice

from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.workloads.command.client import Launch
from kcontroller_chaos.workloads.topic_logs import Keep, read_topic
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.nodes.program.output import MAX_OUTPUT_BYTES, size_of
from pytest_kcontroller.cluster.records import Client, ClientError, ConsumedRecord
from pytest_kcontroller.cluster.records.fetching import EARLIEST, Source
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.supervision.masked_logs import capture_anew
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.masking import mask_bytes, raw_log
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.nursery import shielded
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.errors import ErrorCode

POLL_US = 250_000
IDLE_SHARE = 4
"""A follower rests for this many times as long as its last read took, up to `MAX_POLL_US`."""
MAX_POLL_US = 2_000_000
REQUEST_S = 2.0
"""The timeout of one request, before KC_TIMEOUT_SCALE."""
STUCK_US = 5_000_000
"""A transaction that stays open for longer may hide the application's progress."""
MAX_UNMATCHED = 10
"""How many lines without a message a run keeps, to explain a mismatch. A table may have all rows of earlier runs."""

_Line = tuple[bytes, int]
"""The identity of a sink's message, and which of its copies this is."""
Identify = Callable[[ConsumedRecord], list[bytes]]


class Follower(ABC):
    """Reports each new message, each one that a sink no longer has, and each read that did not reach the end."""

    def __init__(self, name: str, clock: Clock, keep: Keep) -> None:
        self.name = name
        self._clock = clock
        self._keep = keep
        self._seen_us: dict[Hashable, int] = {}
        self.logs: dict[int, Log] = {}
        """The messages so far."""
        self.blind_us: list[int] = []
        self.read_us = 0
        """When the last read without an error began."""
        self.has_hung = False
        """Whether a read did not end in time."""
        self.on_record: Callable[[int, ConsumedRecord], None] = lambda t_us, record: None
        self.on_removal: Callable[[str, bytes], None] = lambda name, identity: None
        self.on_blind: Callable[[int, str], None] = lambda t_us, name: None

    @abstractmethod
    async def follow(self) -> None:
        """Reads until it is cancelled."""

    @abstractmethod
    async def final_logs(self) -> dict[int, Log]:
        """Reads everything once more. Call it after `follow` has ended."""

    async def _rest(self, began_us: int) -> None:
        took_us = self._clock.now_us() - began_us
        await self._clock.sleep_us(min(max(POLL_US, IDLE_SHARE * took_us), MAX_POLL_US))

    def _add(self, t_us: int, key: Hashable, record: ConsumedRecord) -> None:
        self._seen_us.setdefault(key, t_us)
        record = self._keep(record)
        self.logs[record.partition].records.append(record)
        self.on_record(t_us, record)

    def _add_blindness(self) -> None:
        self.blind_us.append(self._clock.now_us())
        self.on_blind(self.blind_us[-1], self.name)


@dataclass(slots=True)
class _Reader:
    offset: int | None = None
    """None until the log's start is known."""
    term: tuple[int, int] | None = None
    """The leader and its epoch."""
    advanced_us: int = 0
    """When the reader last moved, or was at the high watermark."""


class TopicFollower(Follower):
    """Reads committed records."""

    def __init__(self, name: str, clock: Clock, keep: Keep, cluster: Cluster, partitions: int) -> None:
        super().__init__(name, clock, keep)
        self._cluster = cluster
        self.logs = {number: Log() for number in range(partitions)}

    async def follow(self) -> None:
        readers = {TopicPartition(self.name, number): _Reader() for number in sorted(self.logs)}
        with closing(Client(self._cluster, client_id="kcluster", request_timeout_s=scaled(REQUEST_S))) as client:
            while True:
                began_us = self._clock.now_us()
                results = [await self._read(client, tp, reader) for tp, reader in readers.items()]
                if all(results):
                    self.read_us = began_us
                if not all(results) or any(began_us > reader.advanced_us + STUCK_US for reader in readers.values()):
                    self._add_blindness()
                await self._rest(began_us)

    async def _read(self, client: Client, tp: TopicPartition, reader: _Reader) -> bool:
        """Returns whether it has read what the leader serves."""
        try:
            async with client.leader(tp) as (leader, epoch):
                source = Source(leader, tp, client.request_timeout_s, epoch, read_committed=True)
                if reader.offset is None or reader.term != (leader.node, epoch):  # a new leader may have other records
                    reader.offset = await source.list_offset(EARLIEST)
                    reader.term = leader.node, epoch
                t_us = 0
                while True:
                    fetched = await source.fetch(reader.offset, max_wait_s=0)
                    t_us = t_us or self._clock.now_us()
                    for record in fetched.records:
                        if _place(record) not in self._seen_us:
                            self._add(t_us, _place(record), record)
                    has_moved = fetched.next_offset > reader.offset
                    is_at_end = fetched.next_offset >= fetched.high_watermark
                    reader.offset = fetched.next_offset
                    if has_moved or is_at_end:
                        reader.advanced_us = self._clock.now_us()
                    if is_at_end or not has_moved:
                        return True
        except ClientError as error:
            if error.code == ErrorCode.OFFSET_OUT_OF_RANGE:
                reader.offset = None
        except UsageError:  # the final read names the missing codec
            pass
        return False

    async def final_logs(self) -> dict[int, Log]:
        logs = await read_topic(self._cluster, self.name, keep=self._keep)
        now_us = self._clock.now_us()
        for log in logs.values():
            log.seen_us = [self._seen_us.get(_place(record), now_us) for record in log.records]
        return logs


def _place(record: ConsumedRecord) -> Hashable:
    return record.partition, record.offset, record.leader_epoch


class SinkFollower(Follower):
    """Runs the `command` of an `expect` entry again and again. Each line of its output is a record of one partition."""

    def __init__(
        self, name: str, clock: Clock, keep: Keep, launch: Launch, timeout_s: float, identify: Identify
    ) -> None:
        super().__init__(name, clock, keep)
        self._identify = identify
        self._known: dict[bytes, list[tuple[bytes, bytes]]] = {}
        """For each line of the last read: its messages, each with its identity."""
        self._launch = launch
        self._timeout_s = timeout_s
        self.logs = {0: Log()}

    async def follow(self) -> None:
        """The command may fail at first, until the application has created its table or its file."""
        present: dict[_Line, ConsumedRecord] = {}
        while True:
            began_us = self._clock.now_us()
            output, problem = await self._run()
            if not problem:
                t_us = self._clock.now_us()
                earlier, present = present, dict(self._records(output))
                for key in earlier:
                    identity, copy = key
                    if copy == 1 and key not in present:
                        self.on_removal(self.name, identity)
                for key, record in present.items():
                    if key not in earlier:
                        self._add(t_us, key, record)
                self.read_us = began_us
            elif self.read_us:
                self._add_blindness()
            await self._rest(began_us)

    async def final_logs(self) -> dict[int, Log]:
        output, problem = await self._run()
        now_us = self._clock.now_us()
        log = Log(doubt=problem and self._launch.failure(problem).what.replace("\n   ", ""))
        for key, record in self._records(output):
            log.records.append(self._keep(record))
            log.seen_us.append(self._seen_us.get(key, now_us))
        log.end = len(log.records)
        return {0: log}

    def _records(self, output: bytes) -> list[tuple[_Line, ConsumedRecord]]:
        """Returns the messages, each with a key that stays the same if its line moves or changes."""
        lines = list(filter(bytes.strip, output.splitlines()))
        self._known = {line: self._known[line] if line in self._known else self._split(line) for line in lines}
        unmatched = islice((line for line in lines if not self._known[line]), MAX_UNMATCHED)
        messages = [(line, mask_bytes(line)) for line in unmatched]
        messages += (message for line in lines for message in self._known[line])
        copies = Counter[bytes]()
        records: list[tuple[_Line, ConsumedRecord]] = []
        for identity, value in messages:
            copies[identity] += 1
            records.append(((identity, copies[identity]), self._record(len(records), value)))
        return records

    def _split(self, line: bytes) -> list[tuple[bytes, bytes]]:
        """A line with several numbers, such as a JSON array, is a message for each."""
        identities = self._identify(self._record(0, line))
        if len(identities) != 1:
            return [(identity, identity) for identity in identities]
        masked = mask_bytes(line)
        if masked != line and self._identify(self._record(0, masked)) == identities:  # a guess may be wrong
            line = masked
        return [(identities[0], line)]

    def _record(self, offset: int, value: bytes) -> ConsumedRecord:
        return ConsumedRecord(
            topic=self.name, partition=0, offset=offset, key=None, value=value, leader_epoch=0, timestamp_ms=0
        )

    async def _run(self) -> tuple[bytes, str]:
        """Returns the command's stdout, or else what went wrong."""
        launch = self._launch
        launch.work.mkdir(exist_ok=True)
        capture_anew(launch.log)
        capture_anew(launch.stdout)
        process = await Supervised.start(
            launch.name, launch.command, log=launch.log, output=launch.stdout, cwd=launch.cwd, env=launch.env
        )
        try:
            async with within(scaled(self._timeout_s)):
                status = await process.wait_child()
        except TimeoutError:
            self.has_hung = True
            return b"", f"did not exit within `final_timeout_s` ({self._timeout_s:g} s), as `cat` or a query does"
        finally:
            await shielded(process.kill())
        if status:
            return b"", f"exited with status {status}"
        if size_of(launch.stdout) > MAX_OUTPUT_BYTES:
            return b"", f"printed more than {MAX_OUTPUT_BYTES >> 20} MiB"
        return raw_log(launch.stdout).read_bytes(), ""
