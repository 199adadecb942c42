"""A partition's log in its log directory: the format, producers, flushing, stale logs and disk faults."""

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.broker.log import Appended, FlushLimits, Log, LogError
from pytest_kcontroller.broker.log.layout import METADATA, SEGMENT
from pytest_kcontroller.broker.log.segment import RECOVERY_READ_BYTES
from pytest_kcontroller.broker.log_dir import CHECKPOINT, LogDirFailedError, LogDirs
from pytest_kcontroller.cluster.nodes import disk_faults
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import Disk
from pytest_kcontroller.runtime.real import DirectoryDisk
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.simulated import SimRuntime
from pytest_kcontroller.sim.disk import WRITE_BACK_US, SimDisk
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import build_batch, decode_records, split_batches

TP, OTHER = TopicPartition("my-topic", 0), TopicPartition("my-topic", 1)
BATCH = build_batch([b"v"])
STORAGE_ERROR = ErrorCode.KAFKA_STORAGE_ERROR

# Never edit this sample: every later release must open it.
FORMAT_0 = {
    "replication-offset-checkpoint": b"0\n1\nmy-topic 0 2\n",
    "my-topic-0/partition.metadata": b"version: 0\ntopic_id: b8tRS7h4TJ2Vt43Dp85v2A",
    "my-topic-0/00000000000000000000.log": bytes.fromhex(
        "0000000000000000000000410000000002ae55096000000000000100000000000003e800000000000003e8ffffffffffffff"
        "ffffffffffffff000000020e000000010261000e00000201026200"
        "0000000000000002000000390000000302889a27a800000000000000000000000007d000000000000007d000000000000000"
        "07000000000000000000010e00000001026300"
    ),
}


@pytest.fixture
def sim() -> SimDisk:
    return SimDisk(NamedRng(1), "node-1")


@pytest.fixture(params=["sim", "real"])
def disk(request: pytest.FixtureRequest, sim: SimDisk, tmp_path: Path) -> Disk:
    return sim if request.param == "sim" else DirectoryDisk(tmp_path)


def start(disk: Disk, count: int = 1) -> LogDirs:
    dirs = LogDirs(disk, lambda event: None, count)
    dirs.load()
    return dirs


def filled(dirs: LogDirs, batches: int, tp: TopicPartition = TP, topic_id: str | None = "id") -> Log:
    dirs.create({tp: True})
    log = dirs.open_log(tp, topic_id)
    for _ in range(batches):
        log.append_as_leader(BATCH, 0)
    return log


def error_of(operation: Callable[[], object]) -> ErrorCode:
    with pytest.raises(LogError) as raised:
        operation()
    return raised.value.code


def idempotent(sequence: int, epoch: int = 0, count: int = 1) -> bytes:
    return build_batch([b"v"] * count, producer_id=7, producer_epoch=epoch, base_sequence=sequence)


def test_opens_format_0(disk: Disk) -> None:
    for name, data in FORMAT_0.items():
        disk.write(name, data)
    log = start(disk).logs[TP]
    records = [record for _, batch in split_batches(log.read(0, 1000)) for record in decode_records(batch)]
    assert [(each.offset, each.leader_epoch, each.value) for each in records] == [
        (0, 0, b"a"),
        (1, 0, b"b"),
        (2, 3, b"c"),
    ]
    assert (log.topic_id, log.high_watermark, log.end_offset_for_epoch(1)) == ("b8tRS7h4TJ2Vt43Dp85v2A", 2, (0, 2))
    assert log.append_as_leader(idempotent(0), 4) == Appended(2, 3, duplicate=True)


def test_writes_format_0(sim: SimDisk) -> None:
    dirs = start(sim)
    log = filled(dirs, 0, topic_id="b8tRS7h4TJ2Vt43Dp85v2A")
    log.append_as_follower(FORMAT_0[f"{TP}/{SEGMENT}"])
    log.high_watermark = 2
    dirs.close()
    assert {name: sim.read(name) for name in sim.files} == FORMAT_0


def test_rejects_a_later_format_and_keeps_it(disk: Disk) -> None:
    disk.write(f"{TP}/{METADATA}", b"version: 1\ntopic_id: id")
    disk.write(f"{TP}/{SEGMENT}", b"new")
    with pytest.raises(UsageError, match="format version is not 0") as raised:
        start(disk)
    assert (raised.value.where, disk.read(f"{TP}/{SEGMENT}")) == (f"{TP}/{METADATA}", b"new")


def test_an_idle_partition_has_no_files(sim: SimDisk) -> None:
    dirs = start(sim)
    dirs.create({TP: True})
    assert dirs.find_log(TP, "id") is None
    dirs.close()
    assert sim.files == {}


def test_recovers_batches_across_read_buffers(disk: Disk) -> None:
    log = filled(start(disk), 1)
    for size in (RECOVERY_READ_BYTES - 200, 100, 2 * RECOVERY_READ_BYTES, 1):
        log.append_as_leader(build_batch([bytes(size)]), 0)
    assert start(disk).logs[TP].read(0, log.size) == log.read(0, log.size)
    disk.truncate(f"{TP}/{SEGMENT}", log.size - RECOVERY_READ_BYTES)
    assert start(disk).logs[TP].end_offset == 3


def test_a_batch_of_a_new_epoch_is_no_retry_of_an_older_one(sim: SimDisk) -> None:
    log = filled(start(sim), 0)
    for epoch in (0, 1):
        log.append_as_leader(idempotent(0, epoch), 0)
        log.append_as_leader(idempotent(1, epoch), 0)
    assert log.end_offset == 4


def test_checks_producer_epochs_and_wraps_sequence_numbers(sim: SimDisk) -> None:
    log = filled(start(sim), 0)
    log.append_as_leader(idempotent(2**31 - 2, count=3), 0)
    assert log.append_as_leader(idempotent(1), 0) == Appended(3, 4)
    assert error_of(lambda: log.append_as_leader(idempotent(2, epoch=1), 0)) == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert log.append_as_leader(idempotent(0, epoch=1), 0) == Appended(4, 5)
    assert error_of(lambda: log.append_as_leader(idempotent(1), 0)) == ErrorCode.INVALID_PRODUCER_EPOCH
    log.truncate_to(4)
    assert log.append_as_leader(idempotent(2), 0) == Appended(4, 5)


def test_a_follower_recognises_retries_of_the_last_five_batches(sim: SimDisk) -> None:
    dirs = start(sim)
    leader, follower = filled(dirs, 0), filled(dirs, 0, OTHER)
    for sequence in range(6):
        leader.append_as_leader(idempotent(sequence), 0)
    follower.append_as_follower(leader.read(0, leader.size))
    assert follower.append_as_leader(idempotent(1), 1) == Appended(1, 2, duplicate=True)
    assert error_of(lambda: follower.append_as_leader(idempotent(0), 1)) == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_rejected_append_changes_nothing(sim: SimDisk) -> None:
    log = filled(start(sim), 0)
    second = build_batch([b"v"], base_offset=1)
    assert error_of(lambda: log.append_as_follower(BATCH + second[:-1] + b"x")) == ErrorCode.CORRUPT_MESSAGE
    assert error_of(lambda: log.append_as_follower(BATCH + BATCH)) == ErrorCode.OFFSET_OUT_OF_RANGE
    assert error_of(lambda: log.append_as_follower(second)) == ErrorCode.OFFSET_OUT_OF_RANGE
    assert error_of(lambda: log.append_as_leader(BATCH + BATCH, 0)) == ErrorCode.INVALID_RECORD
    assert (log.end_offset, sim.read(f"{TP}/{SEGMENT}")) == (0, None)


def test_an_epoch_without_records_ends_the_previous_one_until_it_is_replaced(sim: SimDisk) -> None:
    log = filled(start(sim), 2)
    log.assign_epoch(3)
    assert [log.end_offset_for_epoch(epoch) for epoch in (-1, 0, 2, 3, 4)] == [
        (-1, -1),
        (0, 2),
        (0, 2),
        (3, 2),
        (-1, -1),
    ]
    log.assign_epoch(5)
    assert log.end_offset_for_epoch(3) == (0, 2)
    log.append_as_follower(build_batch([b"v"], base_offset=2, leader_epoch=0))
    assert (log.latest_epoch, log.epoch_at(2)) == (0, 0)
    log.assign_epoch(6)
    log.truncate_to(3)
    assert (log.latest_epoch, log.end_offset) == (0, 3)


def test_finds_the_first_record_at_or_after_a_timestamp(sim: SimDisk) -> None:
    log = filled(start(sim), 0)
    assert log.max_timestamp == -1
    for epoch, timestamp_ms in enumerate((10, 30, 20)):
        log.append_as_leader(build_batch([b"v", b"w"], timestamp_ms=timestamp_ms), epoch)
    assert [log.offset_for_timestamp(ms) for ms in (10, 15, 31)] == [(10, 0, 0), (30, 2, 1), None]
    assert (log.offset_for_timestamp(15, until=2), log.max_timestamp) == (None, 30)


@pytest.mark.parametrize(
    ("limits", "at_us", "kept"),
    [
        (FlushLimits(), 5_000_000, 0),
        (FlushLimits(), WRITE_BACK_US + 1_500_000, 2),
        (FlushLimits(messages=2), 5_000_000, 4),
        (FlushLimits(ms=2500), 5_000_000, 3),
        (FlushLimits(ms=2500), 5_600_000, 5),
        (FlushLimits(ms=0), 5_000_000, 5),
    ],
)
def test_a_power_failure_keeps_what_was_flushed_or_written_back(limits: FlushLimits, at_us: int, kept: int) -> None:
    async def append_every_second(runtime: SimRuntime) -> int:
        disk = SimDisk(NamedRng(1), "node-1", runtime.clock.now_us)
        dirs = start(disk)
        dirs.flush_limits = lambda tp: limits
        for _ in range(5):
            filled(dirs, 1)
            await runtime.clock.sleep_us(1_000_000)
        await runtime.clock.sleep_us(at_us - runtime.clock.now_us())
        disk.lose_last_write(torn=False)
        return start(disk).logs[TP].end_offset

    with Scheduler() as world:
        loop = world.process("node-1")
        task = loop.create_task(append_every_second(SimRuntime(loop, 1, [])))
        world.run()
        assert task.result() == kept


def test_a_clean_shutdown_flushes_what_a_killed_process_left(sim: SimDisk) -> None:
    filled(start(sim), 3)
    start(sim).close()
    assert sim.lose_last_write(torn=True) is None
    assert start(sim).logs[TP].end_offset == 3


@pytest.mark.parametrize("count", [1, 2])
@pytest.mark.parametrize("was_running", [True, False])
def test_a_new_topic_inherits_nothing_from_one_of_the_same_name(disk: Disk, count: int, was_running: bool) -> None:
    dirs = start(disk, count)
    filled(dirs, 3, topic_id="old").high_watermark = 3
    dirs.close()
    dirs = start(disk, count)
    old = dirs.logs[TP]
    if was_running:
        dirs.delete([TP])
    assert (dirs.find_log(TP, "new"), dirs.logs, start(disk, count).logs) == (None, {}, {})
    assert error_of(lambda: old.append_as_leader(BATCH, 0)) == STORAGE_ERROR
    filled(dirs, 2, topic_id="new")
    log = start(disk, count).logs[TP]
    assert (log.topic_id, log.end_offset, log.high_watermark) == ("new", 2, 0)


def test_a_log_without_a_topic_id_takes_the_first_one(disk: Disk) -> None:
    filled(start(disk), 1, topic_id=None)
    assert start(disk).open_log(TP, "id").end_offset == 1
    assert start(disk).logs[TP].topic_id == "id"


@pytest.mark.parametrize("topic_id", ["old", "new"])
def test_a_repaired_directory_does_not_bring_back_a_replaced_log(sim: SimDisk, topic_id: str) -> None:
    filled(start(sim, 2), 3, topic_id="old")
    sim.fail_directory("log-dir-0")
    filled(start(sim, 2), 0, topic_id=topic_id).append_as_leader(BATCH, 1)
    sim.repair()
    dirs = start(sim, 2)
    assert dirs.open_log(TP, topic_id).end_offset == 1
    assert [list(each.partitions) for each in dirs.live] == [[], [TP]]
    assert sim.list("log-dir-0") == [CHECKPOINT]


def test_a_full_disk_rejects_appends_and_new_logs_only(sim: SimDisk) -> None:
    dirs = start(sim)
    log = filled(dirs, 1)
    sim.fill()
    assert error_of(lambda: log.append_as_leader(idempotent(0), 1)) == STORAGE_ERROR
    assert error_of(lambda: filled(dirs, 0, OTHER)) == STORAGE_ERROR
    assert (len(log.read(0, 1000)), log.latest_epoch, list(dirs.logs)) == (len(BATCH), 0, [TP])
    sim.free()
    assert log.append_as_leader(idempotent(0), 1) == Appended(1, 2)


@pytest.mark.slow
def test_a_real_disk_reverts_a_partial_append(tmp_path: Path) -> None:
    script = """
import pathlib, resource
from pytest_kcontroller.runtime.real import DirectoryDisk
disk = DirectoryDisk(pathlib.Path())
resource.setrlimit(resource.RLIMIT_FSIZE, (6, 6))
disk.append("file", b"1234")
disk.append("file", b"5678")
"""
    done = subprocess.run([sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "File too large" in done.stderr
    assert (tmp_path / "file").read_bytes() == b"1234"


def test_real_logs_keep_no_descriptors(tmp_path: Path) -> None:
    dirs = start(DirectoryDisk(tmp_path))
    for number in range(20):
        assert filled(dirs, 1, TopicPartition("t", number)).read(0, 1000)
    assert not [file for file in psutil.Process().open_files() if Path(file.path).is_relative_to(tmp_path)]


def test_an_io_error_fails_the_directory_and_the_last_one_halts(tmp_path: Path) -> None:
    dirs, offline = start(DirectoryDisk(tmp_path), 2), list[TopicPartition]()
    first, second = filled(dirs, 1), filled(dirs, 1, OTHER)
    dirs.on_offline = lambda tps: offline.extend(tps) or offline
    disk_faults.fail(tmp_path / "log-dir-0")
    assert error_of(lambda: first.append_as_leader(BATCH, 0)) == STORAGE_ERROR
    assert (offline, list(dirs.logs)) == ([TP], [OTHER])
    assert error_of(lambda: dirs.open_log(TP, "id")) == STORAGE_ERROR
    assert second.append_as_leader(BATCH, 0) == Appended(1, 2)
    disk_faults.fail(tmp_path / "log-dir-1")
    with pytest.raises(LogDirFailedError):
        second.read(0, 1000)
    for name in ("log-dir-0", "log-dir-1"):
        disk_faults.repair(tmp_path / name)
    assert {tp: log.end_offset for tp, log in start(DirectoryDisk(tmp_path), 2).logs.items()} == {TP: 1, OTHER: 2}


def test_a_segment_that_was_deleted_under_the_broker_fails_the_directory(disk: Disk) -> None:
    log = filled(start(disk), 1)
    disk.delete(f"{TP}/{SEGMENT}")
    with pytest.raises(LogDirFailedError, match="shortened or deleted"):
        log.read(0, 1000)
