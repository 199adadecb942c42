"""A broker's checkpoint files, in Kafka's format, and the handling of log directory failures."""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.broker.handlers import leader_and_isr, stop_replica
from pytest_kcontroller.broker.log_dir import CHECKPOINT, LogDirFailedError, LogDirs, parse_checkpoint
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import BrokerLogDirFailed, BrokerLogDirOffline, HistoryEvent
from pytest_kcontroller.runtime.real import DirectoryDisk
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.simulated import SimRuntime
from pytest_kcontroller.sim.disk import SimDisk
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    LeaderAndIsrPartitionState,
    LeaderAndIsrRequest,
    LeaderAndIsrTopicState,
    StopReplicaPartitionState,
    StopReplicaRequest,
    StopReplicaTopicState,
)

SECOND_US = 1_000_000
FIRST, SECOND, THIRD = "log-dir-0", "log-dir-1", "log-dir-2"


def of_t(*partitions: int) -> list[TopicPartition]:
    return [TopicPartition("t", number) for number in partitions]


def new(*partitions: int, is_new: bool = True) -> dict[TopicPartition, bool]:
    return dict.fromkeys(of_t(*partitions), is_new)


class BrokerDirs:
    """A broker's log directories on a simulated disk, which survives `start`. `hosted` lists the hosted replicas."""

    def __init__(self, count: int) -> None:
        self.disk, self._count = SimDisk(NamedRng(1), "node-1"), count
        self.events: list[HistoryEvent] = []
        self.start()

    def start(self) -> LogDirs:
        self.hosted: list[TopicPartition] = []
        self.dirs = LogDirs(self.disk, self.events.append, self._count)
        self.dirs.on_offline = lambda tps: [tp for tp in tps if tp in self.hosted]
        self.dirs.load()
        return self.dirs

    @property
    def offline(self) -> list[list[str]]:
        """The partitions that went offline with each failed directory."""
        return [event.partitions for event in self.events if isinstance(event, BrokerLogDirOffline)]

    @property
    def where(self) -> dict[str, list[int]]:
        """Directory name -> the partition numbers in its checkpoint."""
        kept = {each.name: self.disk.read_durable(f"{each.name}/{CHECKPOINT}") for each in self.dirs.live}
        return {name: [tp.partition for tp in parse_checkpoint(data or b"")] for name, data in kept.items()}


def test_writes_checkpoints_until_the_directory_fails(tmp_path: Path) -> None:
    directory, events = tmp_path / "data", list[HistoryEvent]()
    log_dirs = LogDirs(DirectoryDisk(directory), events.append)
    seen: list[str] = []

    async def keep(runtime: SimRuntime) -> None:
        assert log_dirs.create(new(2, 0)) == []
        with pytest.raises(LogDirFailedError, match="Not a directory") as failed:
            await log_dirs.checkpoint_periodically(runtime.clock, SECOND_US)
        assert failed.value.exit_status == 1
        assert str(directory) in failed.value.where
        seen.append(f"gone {runtime.clock.now_us()}")

    async def inspect(runtime: SimRuntime) -> None:
        await runtime.clock.sleep_us(SECOND_US // 2)
        assert not directory.exists()
        await runtime.clock.sleep_us(SECOND_US)
        seen.append((directory / CHECKPOINT).read_text())
        directory.rename(tmp_path / "aside")
        directory.touch()

    with Scheduler() as world:
        loop = world.process("node-1")
        runtime = SimRuntime(loop, 1, [])
        tasks = [loop.create_task(work(runtime)) for work in (keep, inspect)]
        world.run()
        for task in tasks:
            task.result()
    assert seen == ["0\n2\nt 2 0\nt 0 0\n", f"gone {2 * SECOND_US}"]
    (event,) = events
    assert isinstance(event, BrokerLogDirFailed)
    assert (event.file, event.code) == (CHECKPOINT, "ENOTDIR")


def test_single_directory_is_never_read_and_accepts_any_replica() -> None:
    one = BrokerDirs(1)
    one.disk.write(CHECKPOINT, b"0\n1\nt 5 0\n")
    assert one.start().create(new(0, is_new=False)) == []
    assert one.disk.read_durable(CHECKPOINT) == b"0\n1\nt 5 0\n"  # until the next checkpoint


def test_new_replica_goes_to_least_loaded_directory_and_is_checkpointed() -> None:
    broker = BrokerDirs(3)
    broker.dirs.create(new(0, 1, 2, 3))
    assert broker.where == {FIRST: [0, 3], SECOND: [1], THIRD: [2]}
    broker.dirs.delete(of_t(1, 2, 7))
    broker.dirs.create(new(4))
    assert broker.where == {FIRST: [0, 3], SECOND: [4], THIRD: []}


def test_only_new_replicas_of_a_failed_directory_are_recreated() -> None:
    broker = BrokerDirs(2)
    broker.dirs.create(new(0, 1, 2))
    broker.hosted = of_t(0, 1)
    broker.disk.fail_directory(FIRST)
    assert broker.dirs.live[0].read("meta.properties") is None
    (event,) = broker.events
    assert isinstance(event, BrokerLogDirOffline)
    assert (event.directory, event.partitions) == (FIRST, ["t-0"])
    assert (event.file, event.code) == (f"{FIRST}/meta.properties", "EIO")
    assert broker.dirs.create({**new(0, is_new=False), **new(1, is_new=False), **new(3)}) == of_t(0)
    assert broker.where == {SECOND: [1, 3]}


def test_directory_that_fails_during_creation_is_skipped() -> None:
    broker = BrokerDirs(2)
    broker.dirs.create(new(5))
    broker.hosted = of_t(5)
    broker.disk.fail_directory(FIRST)
    # no directory had failed when it was requested
    assert broker.dirs.create({**new(0, 2), **new(1, is_new=False)}) == []
    assert broker.where == {SECOND: [0, 1, 2]}
    assert broker.offline == [["t-5"]]


def test_restart_with_failed_directory_keeps_the_others() -> None:
    broker = BrokerDirs(2)
    broker.dirs.create(new(0, 1))
    broker.disk.fail_directory(SECOND)
    assert broker.start().create(new(0, 1, is_new=False)) == of_t(1)
    assert broker.offline == [[]]  # not hosted since the restart
    broker.disk.repair()
    assert broker.start().create(new(0, 1, is_new=False)) == []
    assert broker.where == {FIRST: [0], SECOND: [1]}


def in_loop(main: Callable[[], Coroutine[Any, Any, None]]) -> None:
    with Scheduler() as world:
        task = world.process("node-1").create_task(main())
        world.run()
        task.result()


async def yield_to_loop() -> None:
    for _ in range(3):
        await asyncio.sleep(0)


def test_failed_notification_is_retried_in_next_session() -> None:
    broker, calls = BrokerDirs(2), list[str]()
    broker.dirs.create(new(0, 1))

    async def notify() -> bool:
        calls.append(f"notified of {len(broker.events)}")
        return len(calls) > 1

    async def main() -> None:
        notifying = asyncio.ensure_future(broker.dirs.notify_failures(notify))
        broker.disk.fail_directory(FIRST)
        broker.dirs.delete(of_t(0))
        await yield_to_loop()
        assert calls == ["notified of 1"]
        for _ in range(2):
            broker.dirs.retry_notification()
            await yield_to_loop()
            assert calls == ["notified of 1"] * 2
        notifying.cancel()

    in_loop(main)


@pytest.mark.parametrize("count", [1, 2])
def test_halts_on_last_directory_even_if_notification_hangs(count: int) -> None:
    broker = BrokerDirs(count)
    broker.dirs.create(new(0, 1))

    async def notify() -> bool:
        await asyncio.get_running_loop().create_future()
        return True

    async def main() -> None:
        notifying = asyncio.ensure_future(broker.dirs.notify_failures(notify))
        halting = asyncio.ensure_future(broker.dirs.until_all_failed())
        broker.disk.fail_directory("")
        for each in broker.dirs.live[:-1]:
            each.save()
        await yield_to_loop()
        assert not halting.done()
        with pytest.raises(LogDirFailedError):
            broker.dirs.live[0].save()
        with pytest.raises(LogDirFailedError, match="last log directory has failed: Input/output error"):
            await halting
        for requested in (new(0), new(1, is_new=False), new(2), {}):
            with pytest.raises(LogDirFailedError):
                broker.dirs.create(requested)
        with pytest.raises(LogDirFailedError):
            broker.dirs.delete(of_t(0))
        notifying.cancel()

    in_loop(main)
    assert [type(event) for event in broker.events] == [BrokerLogDirOffline] * (count - 1) + [BrokerLogDirFailed]


@pytest.mark.parametrize(
    ("data", "numbers"),
    [
        (b"", []),
        (b"0\n2", []),
        (b"0\n2\nt 0 0\nt 1", [0]),
        (b"0\n2\nt 0 0\nt 1 0\n", [0, 1]),
        (b"0\n1\nt x 0\nt \xc2\xb2 0\n", []),
    ],
)
def test_torn_checkpoint_keeps_complete_lines(data: bytes, numbers: list[int]) -> None:
    assert parse_checkpoint(data) == of_t(*numbers)


HEAD: dict[str, Any] = {"controller_id": 0, "controller_epoch": 1, "broker_epoch": -1}


async def send_leader_and_isr(state: BrokerState, wanted: dict[TopicPartition, bool]) -> list[int]:
    """Sends a LeaderAndIsr and returns its error codes. `wanted` maps partitions to their isNew flags."""
    entry = partial(LeaderAndIsrPartitionState, leader=1, isr=(1,), partition_epoch=0, replicas=(1,), leader_epoch=0)
    entries = [entry(partition_index=tp.partition, controller_epoch=1, is_new=is_new) for tp, is_new in wanted.items()]
    topic = LeaderAndIsrTopicState(topic_name="t", topic_id=bytes(16), partition_states=entries)
    response = await leader_and_isr.handle(state, LeaderAndIsrRequest(**HEAD, topic_states=[topic], live_leaders=[]))
    return [each.error_code for topic in response.topics for each in topic.partition_errors]


def test_offline_replica_is_not_recreated_and_deleted_one_loses_its_log() -> None:
    broker = BrokerDirs(2)
    state = BrokerState(1, broker.events.append, lambda _: None, broker.dirs)

    async def main() -> None:
        assert await send_leader_and_isr(state, new(0, 1)) == [0, 0]
        broker.disk.fail_directory(FIRST)
        broker.dirs.live[0].save()
        assert await send_leader_and_isr(state, new(0, 2)) == [ErrorCode.KAFKA_STORAGE_ERROR, 0]
        stopped = StopReplicaPartitionState(partition_index=2, leader_epoch=0, delete_partition=True)
        topics = [StopReplicaTopicState(topic_name="t", partition_states=[stopped])]
        await stop_replica.handle(state, StopReplicaRequest(**HEAD, topic_states=topics))

    in_loop(main)
    assert broker.offline == [["t-0"]]
    assert broker.where == {SECOND: [1]}
    assert [replica.tp for replica in state.replicas.hosted] == of_t(1)


def test_checkpointed_replica_goes_offline_only_when_requested() -> None:
    broker = BrokerDirs(2)
    broker.dirs.create(new(0, 1, 2, 3, 4))
    state = BrokerState(1, broker.events.append, lambda _: None, broker.start())

    async def main() -> None:
        assert await send_leader_and_isr(state, new(4, is_new=False)) == [0]
        broker.disk.fail_directory(FIRST)
        broker.dirs.live[0].save()
        assert await send_leader_and_isr(state, {**new(0), **new(2, is_new=False)}) == [
            0,
            ErrorCode.KAFKA_STORAGE_ERROR,
        ]

    in_loop(main)
    assert broker.offline == [["t-4"]]
    assert broker.where == {SECOND: [1, 3, 0]}
    assert [replica.tp for replica in state.replicas.hosted] == of_t(0)
