"""Replicated partitions on simulated nodes, driven by raw requests. Node 0 is the controller and has no replica."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cluster.admin.reassignments import request_reassignment
from pytest_kcontroller.cluster.admin.topics import mark_deleted
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE, CONTROL_PLANE, DATA_PLANE, ZOOKEEPER
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.wire import messages as m
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import build_batch, decode_records, split_batches

pytestmark = pytest.mark.simulated

TP = TopicPartition("t", 0)
ALL, DEBUGGING = -1, -2
ALTER_PARTITION = "node.request:AlterPartition"
LAG_S = 2.0


def now() -> float:
    return asyncio.get_running_loop().time()


def produce_request(batches: dict[int, bytes], acks: int, timeout_ms: int = 10_000) -> m.ProduceRequest:
    data = [m.PartitionProduceData(index=number, records=batch) for number, batch in batches.items()]
    topics = [m.TopicProduceData(name=TP.topic, partition_data=data)]
    return m.ProduceRequest(acks=acks, timeout_ms=timeout_ms, topic_data=topics)


def values_of(fetched: m.FetchedPartition) -> list[bytes | None]:
    assert fetched.error_code == ErrorCode.NONE
    return [record.value for _, batch in split_batches(fetched.records or b"") for record in decode_records(batch)]


class Brokers:
    """Sends each request on a new connection, to the node that the test names."""

    def __init__(self, cluster: SimCluster, world: World) -> None:
        self.cluster, self._world = cluster, world

    def client(self, node: int) -> RequestClient:
        return RequestClient(*self.cluster.route(CLIENT, str(node), CLIENT_PLANE))

    async def request(self, node: int, message: Any) -> Any:
        client = self.client(node)
        try:
            return await client.request(message, timeout_us=60_000_000)
        finally:
            client.close()

    async def produce(self, node: int, *values: bytes, acks: int = ALL, timeout_ms: int = 10_000) -> ErrorCode:
        response = await self.request(node, produce_request({0: build_batch(values)}, acks, timeout_ms))
        return ErrorCode(response.responses[0].partition_responses[0].error_code)

    async def fetch(
        self, node: int, offset: int = 0, *, replica: int = -1, epoch: int = -1, wait_ms: int = 0, size: int = 2**20
    ) -> Any:
        entry = m.FetchPartition(partition=0, current_leader_epoch=epoch, fetch_offset=offset, partition_max_bytes=size)
        topics = [m.FetchTopic(topic=TP.topic, partitions=[entry])]
        request = m.FetchRequest(replica_id=replica, max_wait_ms=wait_ms, min_bytes=1, max_bytes=size, topics=topics)
        return (await self.request(node, request)).responses[0].partitions[0]

    async def list_offset(self, node: int, timestamp: int = -1, *, replica: int = -1) -> tuple[int, int, int]:
        """Returns the error code, the offset and the leader epoch."""
        entry = m.ListOffsetsPartition(partition_index=0, timestamp=timestamp)
        request = m.ListOffsetsRequest(replica_id=replica, topics=[m.ListOffsetsTopic(name="t", partitions=[entry])])
        result = (await self.request(node, request)).topics[0].partitions[0]
        return result.error_code, result.offset, result.leader_epoch

    async def log(self, node: int) -> list[bytes | None]:
        return values_of(await self.fetch(node, replica=DEBUGGING))

    async def wait_for_log(self, values: list[bytes], *nodes: int) -> None:
        async def check() -> str | None:
            logs = {node: await self.log(node) for node in nodes}
            return None if all(log == values for log in logs.values()) else str(logs)

        await self.cluster.wait_until(f"the logs are {values}", check, timeout_s=10)

    async def state(self) -> tuple[int, set[int]]:
        state = (await self.cluster.tree()).partitions[TP].state
        assert state is not None
        return state.leader, set(state.isr)

    async def wait_for_state(self, leader: int, isr: set[int]) -> None:
        """Waits for the state in ZooKeeper, and then for the controller's requests to arrive."""

        async def check() -> str | None:
            return None if (state := await self.state()) == (leader, isr) else str(state)

        await self.cluster.wait_until(f"{leader} leads {isr}", check, timeout_s=10)
        await asyncio.sleep(0.1)

    async def cut_data(self, a: int, b: int) -> None:
        await self.cluster.cut(str(a), str(b), DATA_PLANE)
        await self.cluster.cut(str(b), str(a), DATA_PLANE)

    async def heal_data(self, a: int, b: int) -> None:
        await self.cluster.heal(str(a), str(b), DATA_PLANE)
        await self.cluster.heal(str(b), str(a), DATA_PLANE)

    def log_files(self, node: int) -> list[str]:
        return [name for name in self.cluster.disks.files(node) if name.endswith(".log")]

    def truncations(self) -> list[tuple[int, int]]:
        return [(e["from_offset"], e["to_offset"]) for e in self._world.events if e["kind"] == "broker.log-truncated"]


def simulated(*replicas: int, config: dict[str, object] | None = None) -> Callable[..., Callable[..., None]]:
    """Runs an async test on four nodes. Both partitions of topic `t` have these replicas, and the topic has `config`."""

    def decorate(script: Callable[[Brokers], Awaitable[None]]) -> Callable[..., None]:
        def test(tmp_path: Path) -> None:
            exits: list[tuple[int, int]] = []
            with Scheduler() as scheduler, unscaled():
                world, loop = World(scheduler, 1), scheduler.process("test")

                async def main() -> None:
                    lag = {"replica.lag.time.max.ms": int(LAG_S * 1000)}
                    settings = ClusterSettings(nodes=1, session_timeout_ms=1000, config=lag)
                    cluster = await SimCluster.start(
                        world, settings, tmp_path, on_exit=lambda *end: exits.append(end), loop=loop
                    )
                    await cluster.wait_for_controller(timeout_s=10)
                    for _ in range(3):
                        await cluster.add_node()
                    await cluster.wait_until_converged(timeout_s=10)
                    await cluster.create_topic("t", assignment={0: replicas, 1: replicas}, config=config)
                    await cluster.wait_until_converged(timeout_s=10)
                    await script(Brokers(cluster, world))
                    assert [end for end in exits if end[1] > 0] == []
                    await cluster.stop()

                scheduler.run_until_complete(loop.create_task(main(), name="test"))

        test.__doc__ = script.__doc__
        return test

    return decorate


MIN_ISR_2: dict[str, object] = {"min.insync.replicas": 2}
UNCLEAN: dict[str, object] = {"unclean.leader.election.enable": True}


# --- requests


@simulated(1, 2, 3)
async def test_acknowledged_records_are_on_every_replica(brokers: Brokers) -> None:
    start = now()
    assert await brokers.produce(1, b"a", b"b") == ErrorCode.NONE
    assert now() - start < 0.2
    assert [await brokers.log(node) for node in (1, 2, 3)] == [[b"a", b"b"]] * 3
    fetched = await brokers.fetch(1)
    assert (values_of(fetched), fetched.high_watermark) == ([b"a", b"b"], 2)
    assert [len(brokers.log_files(node)) for node in (0, 1, 2, 3)] == [0, 1, 1, 1]  # partition 1 is idle


@simulated(1, 2)
async def test_new_partition_does_not_wait_for_a_running_long_poll(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    start = now()
    response = await brokers.request(1, produce_request({1: build_batch([b"b"])}, ALL))
    assert response.responses[0].partition_responses[0].error_code == ErrorCode.NONE
    assert now() - start < 0.2


@simulated(1, 2)
async def test_reading_leaves_a_partition_idle(brokers: Brokers) -> None:
    start = now()
    assert values_of(await brokers.fetch(1, wait_ms=300)) == []
    assert now() - start >= 0.3
    assert (await brokers.fetch(1, 1)).error_code == ErrorCode.OFFSET_OUT_OF_RANGE
    assert await brokers.list_offset(1) == (0, 0, 0)
    assert await brokers.list_offset(2, replica=DEBUGGING) == (0, 0, -1)
    assert (await brokers.list_offset(3, replica=DEBUGGING))[0] == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert brokers.log_files(1) == brokers.log_files(2) == []


@simulated(1, 2)
async def test_long_poll_returns_the_first_record_even_above_max_bytes(brokers: Brokers) -> None:
    start, poll = now(), asyncio.create_task(brokers.fetch(1, wait_ms=5000, size=1))
    await asyncio.sleep(0.1)
    await brokers.produce(1, b"a")
    assert values_of(await poll) == [b"a"]
    assert now() - start < 1
    await brokers.produce(1, b"b")
    assert values_of(await brokers.fetch(1, size=1)) == [b"a"]


@simulated(1, 2, config={"max.message.bytes": 200})
async def test_bad_batch_fails_only_its_partition(brokers: Brokers) -> None:
    good = build_batch([b"a"])
    for bad, error in (
        (good[:-1] + b"!", ErrorCode.CORRUPT_MESSAGE),
        (good[:-3], ErrorCode.CORRUPT_MESSAGE),
        (build_batch([bytes(200)]), ErrorCode.MESSAGE_TOO_LARGE),
    ):
        response = await brokers.request(1, produce_request({0: bad, 1: good, 7: good}, ALL))
        errors = [each.error_code for each in response.responses[0].partition_responses]
        assert errors == [error, ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
    assert await brokers.produce(1, b"a", acks=2) == ErrorCode.INVALID_REQUIRED_ACKS
    assert await brokers.produce(2, b"a") == await brokers.produce(3, b"a") == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert await brokers.log(1) == []


@simulated(1, 2)
async def test_full_disk_fails_the_append_but_not_reads(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    await brokers.cluster.disks.fill_disk(1)
    assert await brokers.produce(1, b"b") == ErrorCode.KAFKA_STORAGE_ERROR
    assert values_of(await brokers.fetch(1)) == [b"a"]
    brokers.cluster.disks.free_disk(1)
    assert await brokers.produce(1, b"c") == ErrorCode.NONE
    assert await brokers.log(2) == [b"a", b"c"]


@simulated(1, 2)
async def test_acks_0_has_no_response_and_an_error_closes_the_connection(brokers: Brokers) -> None:
    leader, follower = brokers.client(1), brokers.client(2)
    for client in (leader, follower):
        await client.send(produce_request({0: build_batch([b"a"])}, 0))
    assert (await leader.request(m.ApiVersionsRequest())).error_code == ErrorCode.NONE
    with pytest.raises(ConnectionClosedError):
        await follower.request(m.ApiVersionsRequest())
    leader.close()
    await brokers.wait_for_log([b"a"], 1, 2)


@simulated(1, 2, 3)
async def test_retry_on_the_next_leader_is_not_appended_again(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    request = produce_request({0: build_batch([b"b"], producer_id=7, producer_epoch=0, base_sequence=0)}, ALL)
    await brokers.request(1, request)
    await brokers.cluster.kill(1)
    await brokers.wait_for_state(2, {2, 3})
    result = (await brokers.request(2, request)).responses[0].partition_responses[0]
    assert (result.error_code, result.base_offset) == (ErrorCode.NONE, 1)
    assert values_of(await brokers.fetch(2)) == [b"a", b"b"]
    errors = [(await brokers.fetch(2, epoch=epoch)).error_code for epoch in (0, 99)]
    assert errors == [ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.UNKNOWN_LEADER_EPOCH]
    assert (await brokers.fetch(2, replica=3, epoch=0)).error_code == ErrorCode.FENCED_LEADER_EPOCH


# --- the high watermark and the ISR


@simulated(1, 2, 3, config=MIN_ISR_2)
async def test_lagging_follower_leaves_the_isr_and_rejoins_when_caught_up(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    await brokers.cut_data(1, 3)
    start = now()
    assert await brokers.produce(1, b"b", timeout_ms=300) == ErrorCode.REQUEST_TIMED_OUT
    assert values_of(await brokers.fetch(1)) == [b"a"]
    assert values_of(await brokers.fetch(1, 2)) == []
    assert await brokers.produce(1, b"c") == ErrorCode.NONE
    assert LAG_S - 0.5 <= now() - start <= 1.5 * LAG_S + 0.1
    await asyncio.sleep(2 * LAG_S)
    assert await brokers.state() == (1, {1, 2})  # although node 3 is live
    await brokers.heal_data(1, 3)
    await brokers.wait_for_state(1, {1, 2, 3})
    assert await brokers.log(3) == [b"a", b"b", b"c"]


@simulated(1, 2, config=MIN_ISR_2)
async def test_min_insync_replicas_applies_before_and_after_the_append(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    await brokers.cluster.pause(2)
    assert await brokers.produce(1, b"b") == ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
    assert await brokers.produce(1, b"rejected") == ErrorCode.NOT_ENOUGH_REPLICAS
    assert await brokers.produce(1, b"c", acks=1) == ErrorCode.NONE
    assert values_of(await brokers.fetch(1)) == [b"a"]
    await brokers.cluster.resume(2)
    await brokers.wait_for_state(1, {1, 2})
    assert values_of(await brokers.fetch(1)) == [b"a", b"b", b"c"]


@simulated(1, 2)
async def test_pending_expansion_of_an_idle_partition_holds_back_its_first_record(brokers: Brokers) -> None:
    await brokers.cluster.kill(2)
    await brokers.wait_for_state(1, {1})
    await brokers.cluster.control.hold(0, ALTER_PARTITION)
    await brokers.cut_data(1, 2)
    await brokers.cluster.restart(2)
    await asyncio.sleep(0.5)
    assert await brokers.produce(1, b"a", timeout_ms=5000) == ErrorCode.REQUEST_TIMED_OUT
    assert await brokers.state() == (1, {1})
    await brokers.cluster.control.release(0, ALTER_PARTITION)
    assert await brokers.produce(1, b"b") == ErrorCode.NONE  # node 2 has joined, and left again
    assert await brokers.state() == (1, {1})


@simulated(1, 2)
async def test_fenced_expansion_still_holds_back_the_high_watermark(brokers: Brokers) -> None:
    """The expansion is applied, but its response is lost. The retry is fenced, because node 2 leads by then."""
    cluster = brokers.cluster
    await brokers.produce(1, b"a")
    await brokers.cut_data(1, 2)
    await brokers.produce(1, b"b")
    await cluster.cut("1", "0", CONTROL_PLANE, direction="downstream")
    await brokers.heal_data(1, 2)
    await brokers.wait_for_state(1, {1, 2})
    for api in ("LeaderAndIsr", "StopReplica"):
        await cluster.control.hold(1, f"node.request:{api}")
    await cluster.write("reassigned", lambda session: request_reassignment(session, {TP: (2,)}))
    await brokers.wait_for_state(2, {2})
    await cluster.heal("1", "0", CONTROL_PLANE)
    await cluster.reset("1", "0", CONTROL_PLANE)
    assert await brokers.produce(1, b"c", timeout_ms=10_000) == ErrorCode.REQUEST_TIMED_OUT


@simulated(1, 2, 3, config=MIN_ISR_2)
async def test_follower_must_reach_the_epoch_start_to_join(brokers: Brokers) -> None:
    """Node 2 has the acknowledged `c` above its high watermark. Node 3 cannot fetch, so the test sends its requests."""
    await brokers.produce(1, b"a")
    await brokers.cut_data(1, 3)
    await brokers.cut_data(2, 3)
    await brokers.produce(1, b"b", acks=1)
    await brokers.wait_for_state(1, {1, 2})
    await brokers.produce(1, b"c")
    await brokers.cluster.kill(1)
    await brokers.wait_for_state(2, {2})
    assert (await brokers.fetch(2, 2, replica=3)).high_watermark == 2
    await asyncio.sleep(0.2)
    assert await brokers.state() == (2, {2})
    await brokers.fetch(2, 3, replica=3)
    await brokers.wait_for_state(2, {2, 3})


@simulated(1, 2, 3)
async def test_new_leader_withholds_a_stale_latest_offset(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    await brokers.cluster.kill(1)
    await brokers.cut_data(2, 3)
    await brokers.wait_for_state(2, {2, 3})
    assert (await brokers.list_offset(2))[0] == ErrorCode.OFFSET_NOT_AVAILABLE
    assert await brokers.list_offset(2, -2) == (0, 0, 0)
    await brokers.wait_for_state(2, {2})
    assert (await brokers.list_offset(2))[:2] == (0, 1)
    assert await brokers.list_offset(2, 0) == (0, 0, 0)


@simulated(1, 2)
async def test_reassignment_waits_for_the_copy_and_deletion_removes_the_logs(brokers: Brokers) -> None:
    cluster = brokers.cluster
    await brokers.produce(1, b"a")
    await brokers.cut_data(1, 3)
    await cluster.write("reassigned", lambda session: request_reassignment(session, {TP: (3, 2)}))
    await asyncio.sleep(2 * LAG_S)
    assert await brokers.state() == (1, {1, 2})
    await brokers.heal_data(1, 3)
    await brokers.wait_for_state(3, {2, 3})
    assert await brokers.produce(3, b"b") == ErrorCode.NONE
    assert (values_of(await brokers.fetch(3)), brokers.log_files(1)) == ([b"a", b"b"], [])
    poll = asyncio.create_task(brokers.fetch(3, 2, wait_ms=30_000))
    await cluster.write("deleted", lambda session: mark_deleted(session, "t"))
    assert (await poll).error_code != ErrorCode.NONE
    await cluster.wait_until_converged(timeout_s=10)
    assert brokers.log_files(2) == brokers.log_files(3) == []


@simulated(1, 2)
async def test_follower_with_a_wiped_disk_copies_the_log_before_it_rejoins(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    await brokers.cluster.kill(2)
    brokers.cluster.disks.wipe(2)
    await brokers.wait_for_state(1, {1})
    await brokers.cut_data(1, 2)
    await brokers.cluster.restart(2)
    await asyncio.sleep(2 * LAG_S)
    assert await brokers.state() == (1, {1})
    await brokers.heal_data(1, 2)
    await brokers.wait_for_state(1, {1, 2})
    assert await brokers.log(2) == [b"a"]


# --- divergence


@simulated(1, 2, 3)
async def test_leader_without_a_session_acknowledges_only_acks_1_and_truncates(brokers: Brokers) -> None:
    cluster = brokers.cluster
    await brokers.produce(1, b"a")
    await cluster.cut("1", ZOOKEEPER, "zk")
    await brokers.wait_for_state(2, {2, 3})
    assert await brokers.produce(1, b"lost", acks=1) == ErrorCode.NONE
    waiting = asyncio.create_task(brokers.produce(1, b"unknown", timeout_ms=50_000))
    assert await brokers.produce(2, b"b", b"c", b"d") == ErrorCode.NONE
    await asyncio.sleep(3 * LAG_S)
    assert values_of(await brokers.fetch(1)) == [b"a"]
    await cluster.heal("1", ZOOKEEPER, "zk")
    assert await waiting == ErrorCode.NOT_LEADER_OR_FOLLOWER
    await brokers.wait_for_log([b"a", b"b", b"c", b"d"], 1, 2, 3)
    assert brokers.truncations() == [(3, 1)]


@simulated(1, 2, config=UNCLEAN)
async def test_follower_truncates_to_an_idle_leader(brokers: Brokers) -> None:
    await brokers.cluster.kill(2)
    await brokers.wait_for_state(1, {1})
    await brokers.produce(1, b"lost")
    await brokers.cluster.kill(1)
    await brokers.cluster.restart(2)
    await brokers.wait_for_state(2, {2})
    await brokers.cluster.restart(1)
    await brokers.wait_for_log([], 1, 2)
    await brokers.wait_for_state(2, {1, 2})
    assert await brokers.produce(2, b"a") == ErrorCode.NONE
    assert await brokers.log(1) == [b"a"]


@simulated(1, 2, config=UNCLEAN)
async def test_alternating_unclean_leaders_converge(brokers: Brokers) -> None:
    """KIP-279: each log has only epochs that the other lacks, so one OffsetForLeaderEpoch is not enough."""
    await brokers.produce(1, b"shared")
    await brokers.cluster.kill(2)
    await brokers.wait_for_state(1, {1})
    await brokers.produce(1, b"1a")
    for old, new, value in ((1, 2, b"2a"), (2, 1, b"1b"), (1, 2, b"2b")):
        await brokers.cluster.kill(old)
        await brokers.cluster.restart(new)
        await brokers.wait_for_state(new, {new})
        assert await brokers.produce(new, value) == ErrorCode.NONE
    await brokers.cluster.restart(1)
    await brokers.wait_for_state(2, {1, 2})
    assert await brokers.log(1) == await brokers.log(2) == [b"shared", b"2a", b"2b"]


@simulated(1, 2)
async def test_replica_of_a_leaderless_partition_reports_its_log(brokers: Brokers) -> None:
    await brokers.produce(1, b"a", b"b")
    await brokers.cluster.kill(2)
    await brokers.wait_for_state(1, {1})
    await brokers.cluster.kill(1)
    await brokers.wait_for_state(-1, {1})
    await brokers.cluster.restart(2)
    assert await brokers.list_offset(2, replica=DEBUGGING) == (0, 2, 0)
    await asyncio.sleep(1)  # it now has its LeaderAndIsr
    assert await brokers.list_offset(2, replica=DEBUGGING) == (0, 2, 0)
    assert (await brokers.list_offset(2))[0] == ErrorCode.NOT_LEADER_OR_FOLLOWER


def fetch_request(offset: int, *, last_epoch: int = -1, replica: int = -1) -> m.FetchRequest:
    entry = m.FetchPartition(partition=0, fetch_offset=offset, last_fetched_epoch=last_epoch, partition_max_bytes=2**20)
    topics = [m.FetchTopic(topic=TP.topic, partitions=[entry])]
    return m.FetchRequest(replica_id=replica, max_wait_ms=30_000, min_bytes=1, topics=topics)


@simulated(1, 2, config={"unclean.leader.election.enable": True})
async def test_fetch_reports_where_the_reader_has_diverged(brokers: Brokers) -> None:
    await brokers.produce(1, b"a")
    await brokers.cut_data(1, 2)
    await brokers.produce(1, b"old1", b"old2")
    await brokers.cluster.kill(1)
    await brokers.wait_for_state(2, {2})
    await brokers.produce(2, b"new1", b"new2")
    start = now()
    for replica in (-1, 1):
        response = await brokers.request(2, fetch_request(3, last_epoch=0, replica=replica))
        (diverged,) = response.responses[0].partitions
        assert (values_of(diverged), diverged.diverging_epoch) == ([], m.DivergingEpoch(epoch=0, end_offset=1))
    assert now() - start < 1
    (agreeing,) = (await brokers.request(2, fetch_request(1, last_epoch=0))).responses[0].partitions
    assert (values_of(agreeing), agreeing.diverging_epoch) == ([b"new1", b"new2"], None)


@simulated(1, 2, 3)
async def test_follower_serves_committed_records_from_version_11(brokers: Brokers) -> None:
    start, waiting = now(), asyncio.create_task(brokers.request(2, fetch_request(0)))
    await brokers.produce(1, b"a")
    assert values_of((await waiting).responses[0].partitions[0]) == [b"a"] and now() - start < 2
    await brokers.cut_data(1, 3)
    await brokers.produce(1, b"uncommitted", acks=1)
    await brokers.wait_for_log([b"a", b"uncommitted"], 2)
    assert values_of(await brokers.fetch(2)) == [b"a"]
    assert [(await brokers.list_offset(1, replica=replica))[1] for replica in (-1, 0)] == [1, 2]
    with closing(brokers.client(2)) as client:
        older = await client.request(fetch_request(0), version=10)
    assert older.responses[0].partitions[0].error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER


@simulated(1, 2, config={**MIN_ISR_2, "max.message.bytes": 100})
async def test_small_isr_is_reported_before_a_large_batch(brokers: Brokers) -> None:
    await brokers.cluster.kill(2)
    await brokers.wait_for_state(1, {1})
    assert await brokers.produce(1, bytes(200)) == ErrorCode.NOT_ENOUGH_REPLICAS
    assert await brokers.produce(1, bytes(200), acks=1) == ErrorCode.MESSAGE_TOO_LARGE
