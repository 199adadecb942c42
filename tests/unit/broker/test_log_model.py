"""Compares a log with a list of batches after random operations, on the simulated and the real disk."""

import tempfile
from dataclasses import dataclass
from pathlib import Path

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule, run_state_machine_as_test

from pytest_kcontroller.broker.log import Appended, LogError
from pytest_kcontroller.broker.log.layout import SEGMENT
from pytest_kcontroller.broker.log_dir import LogDirs
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import Disk
from pytest_kcontroller.runtime.real import DirectoryDisk
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.sim.disk import SimDisk
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import build_batch, with_offset_and_epoch

TP = TopicPartition("t", 0)
FILE = f"t-0/{SEGMENT}"
COUNTS, OFFSETS = st.integers(1, 3), st.integers(0, 30)


@dataclass(frozen=True)
class Batch:
    start: int
    end: int
    epoch: int
    producer: int
    sequence: int
    data: bytes


class LogMachine(RuleBasedStateMachine):
    def __init__(self, disk: Disk) -> None:
        super().__init__()
        self.disk = disk
        self.batches: list[Batch] = []
        self.epoch = self.flushed = self.high_watermark = self.checkpointed = self.written = 0
        self.start()

    def start(self) -> None:
        self.dirs = LogDirs(self.disk, lambda event: pytest.fail(f"unexpected {event}"))
        self.dirs.load()
        self.dirs.create({TP: True})
        self.log = self.dirs.open_log(TP, "id")
        self.high_watermark = self.checkpointed = min(self.checkpointed, self.end)

    @property
    def end(self) -> int:
        return self.batches[-1].end if self.batches else 0

    def next_batch(self, count: int, producer: int = -1, sequence: int = -1) -> Batch:
        self.written += 1
        values = [b"%d" % self.written] * count
        data = build_batch(values, producer_id=producer, producer_epoch=min(producer, 0), base_sequence=sequence)
        data = with_offset_and_epoch(data, self.end, self.epoch)
        return Batch(self.end, self.end + count, self.epoch, producer, sequence, data)

    def keep_bytes(self, size: int) -> None:
        while sum(len(batch.data) for batch in self.batches) > size:
            self.batches.pop()
        self.flushed = min(self.flushed, len(self.batches))

    @rule()
    def elect(self) -> None:
        self.epoch += 2

    @rule(count=COUNTS, producer=st.integers(0, 1), step=st.sampled_from([0, 0, 0, 0, 1, -1, -2, -3, -6]))
    def produce(self, count: int, producer: int, step: int) -> None:
        own = [batch for batch in self.batches if batch.producer == producer]
        expected = own[-1].sequence + own[-1].end - own[-1].start if own else 0
        batch = self.next_batch(count, producer, max(expected + step, 0))
        sent = with_offset_and_epoch(batch.data, 0, -1)
        if same := [each for each in own[-5:] if (each.sequence, each.end - each.start) == (batch.sequence, count)]:
            assert self.log.append_as_leader(sent, self.epoch) == Appended(same[0].start, same[0].end, duplicate=True)
        elif own and batch.sequence != expected:
            with pytest.raises(LogError) as raised:
                self.log.append_as_leader(sent, self.epoch)
            assert raised.value.code == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
        else:
            assert self.log.append_as_leader(sent, self.epoch) == Appended(batch.start, batch.end)
            self.batches.append(batch)

    @rule(counts=st.lists(COUNTS, max_size=3), partial=st.integers(0, 65))
    def follow(self, counts: list[int], partial: int) -> None:
        data = b""
        for count in counts:
            self.batches.append(self.next_batch(count))
            data += self.batches[-1].data
        self.log.append_as_follower(data + self.next_batch(1).data[:partial])

    @rule(offset=OFFSETS)
    def truncate(self, offset: int) -> None:
        self.log.truncate_to(offset)
        self.keep_bytes(sum(len(batch.data) for batch in self.batches if batch.end <= offset))
        if self.high_watermark > self.end:
            self.high_watermark = self.checkpointed = self.end

    @rule(offset=OFFSETS)
    def commit(self, offset: int) -> None:
        self.high_watermark = max(self.high_watermark, min(offset, self.end))
        self.log.high_watermark = max(self.log.high_watermark, offset)

    @rule()
    def flush(self) -> None:
        self.log.flush()
        self.flushed = len(self.batches)

    @rule(clean=st.booleans())
    def restart(self, *, clean: bool) -> None:
        if clean:
            self.dirs.close()
            self.flushed, self.checkpointed = len(self.batches), self.high_watermark
        self.start()

    @precondition(lambda self: isinstance(self.disk, SimDisk) and self.flushed < len(self.batches))
    @rule(torn=st.booleans())
    def lose_power(self, *, torn: bool) -> None:
        assert isinstance(self.disk, SimDisk)
        flushed, count = self.flushed, len(self.batches)
        assert self.disk.lose_last_write(torn=torn) == FILE
        self.keep_bytes(self.disk.files[FILE])
        assert flushed <= len(self.batches) < (count if torn else flushed + 1)
        self.flushed = len(self.batches)
        self.start()

    @precondition(lambda self: self.batches)
    @rule(data=st.data())
    def corrupt(self, data: st.DataObject) -> None:
        index = data.draw(st.integers(0, len(self.batches) - 1))
        start = sum(len(batch.data) for batch in self.batches[:index])
        # Bytes 12 to 15 are the leader epoch, which the format does not protect.
        inside = data.draw(st.integers(0, len(self.batches[index].data) - 1).filter(lambda at: not 12 <= at < 16))
        tail = bytearray(self.disk.read_range(FILE, start, self.log.size))
        tail[inside] ^= data.draw(st.integers(1, 255))
        self.disk.truncate(FILE, start)
        self.disk.append(FILE, bytes(tail))
        self.keep_bytes(start)
        self.start()

    @rule(offset=OFFSETS, until=OFFSETS, max_bytes=st.integers(0, 300), min_one=st.booleans())
    def read(self, offset: int, until: int, max_bytes: int, *, min_one: bool) -> None:
        if offset > self.end:
            with pytest.raises(LogError) as raised:
                self.log.read(offset, max_bytes, until)
            assert raised.value.code == ErrorCode.OFFSET_OUT_OF_RANGE
            return
        wanted = [batch.data for batch in self.batches if offset < batch.end <= until]
        assert self.log.bytes_between(offset, until) == len(b"".join(wanted))
        while len(wanted) > min_one and len(b"".join(wanted)) > max_bytes:
            wanted.pop()
        assert self.log.read(offset, max_bytes, until, min_one=min_one) == b"".join(wanted)

    @invariant()
    def has_the_batches(self) -> None:
        data = b"".join(batch.data for batch in self.batches)
        assert self.log.read(0, len(data)) == (self.disk.read(FILE) or b"") == data
        assert (self.log.end_offset, self.log.high_watermark) == (self.end, self.high_watermark)

    @invariant()
    def has_the_epochs(self) -> None:
        latest = self.batches[-1].epoch if self.batches else None
        assert self.log.latest_epoch == latest
        assert all(self.log.epoch_at(batch.end - 1) == batch.epoch for batch in self.batches)
        for epoch in range(self.epoch + 2):
            up_to = [(batch.epoch, batch.end) for batch in self.batches if batch.epoch <= epoch]
            expected = (-1, -1) if latest is None or epoch > latest else max(up_to, default=(epoch, 0))
            assert self.log.end_offset_for_epoch(epoch) == expected


@pytest.mark.slow
def test_matches_the_model_on_the_simulated_disk() -> None:
    run_state_machine_as_test(
        lambda: LogMachine(SimDisk(NamedRng(1), "node-1")), settings=settings(max_examples=60, stateful_step_count=40)
    )


@pytest.mark.slow
def test_matches_the_model_on_the_real_disk(tmp_path: Path) -> None:
    def machine() -> LogMachine:
        return LogMachine(DirectoryDisk(Path(tempfile.mkdtemp(dir=tmp_path))))

    run_state_machine_as_test(machine, settings=settings(max_examples=25, stateful_step_count=40))
