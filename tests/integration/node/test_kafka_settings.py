"""Every supported Kafka setting has an effect: the same script runs with and without it."""

import json
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cluster.admin.topics import mark_deleted
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.records import Client, Producer, Sent, log_end_offset
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.errors import StartError
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.cluster import NO_LEADER, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.kafka_config import KAFKA_CONFIG
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import CreatableTopic, CreateTopicsRequest, MetadataRequest, MetadataRequestTopic

pytestmark = pytest.mark.simulated

TP = TopicPartition("t", 0)
SESSION_MS = 4000


def in_world[Result](
    directory: Path, config: dict[str, Any], script: Callable[[SimCluster, World], Awaitable[Result]]
) -> Result:
    """Runs `script` on three simulated nodes and returns its result."""
    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, 1), scheduler.process("test")

        async def main() -> Result:
            settings = ClusterSettings(nodes=3, session_timeout_ms=SESSION_MS, config=config)
            cluster = await SimCluster.start(world, settings, directory, on_exit=lambda *_: None, loop=loop)
            await cluster.wait_until_converged(timeout_s=10)
            result = await script(cluster, world)
            await cluster.stop()
            return result

        return scheduler.run_until_complete(loop.create_task(main(), name="test"))


async def two_followers(cluster: SimCluster) -> tuple[int, int]:
    """The nodes that are not the controller."""
    controller = await cluster.controller()
    first, second = (node for node in cluster.nodes if node != controller)
    return first, second


async def wait_for_state(cluster: SimCluster, what: str, holds: Callable[[LeaderAndIsr], bool]) -> None:
    async def check() -> str | None:
        state = (await cluster.tree()).partitions[TP].state
        return None if state is not None and holds(state) else f"ZooKeeper holds {state}"

    await cluster.wait_until(what, check, timeout_s=10)


async def leads_out_of_sync(cluster: SimCluster, world: World) -> bool:
    """Whether a replica that died before the ISR shrank to the leader gets elected."""
    first, second = await two_followers(cluster)
    await cluster.create_topic("t", assignment={0: (first, second)})
    await cluster.wait_until_converged(timeout_s=10)
    await cluster.kill(second)
    await wait_for_state(cluster, "only the leader is in sync", lambda state: tuple(state.isr) == (first,))
    await cluster.kill(first)
    await wait_for_state(cluster, "there is no leader", lambda state: state.leader == NO_LEADER)
    await cluster.restart(second)
    await world.clock.sleep_us(SESSION_MS * 1000)  # simulated time; the controller sees the node much sooner
    state = (await cluster.tree()).partitions[TP].state
    return state is not None and state.leader == second


async def leads_again(cluster: SimCluster, world: World) -> bool:
    """Whether the preferred replica leads again ten seconds after its restart, long after the last failover."""
    first, second = await two_followers(cluster)
    await cluster.create_topic("t", assignment={0: (first, second)})
    await world.clock.sleep_us(6_000_000)
    await cluster.kill(first)
    await wait_for_state(cluster, "the other one leads", lambda state: state.leader == second)
    await cluster.restart(first)
    await cluster.wait_until_converged(timeout_s=10)
    await world.clock.sleep_us(10_000_000)
    state = (await cluster.tree()).partitions[TP].state
    return state is not None and state.leader == first


async def shutdown_without_controller(cluster: SimCluster, world: World) -> dict[str, Any] | None:
    """Stops a node that cannot reach the controller. Returns its controlled shutdown event, with the duration."""
    _, node = await two_followers(cluster)
    await cluster.cut(str(node), str(await cluster.controller()), "control")
    began_us = world.clock.now_us()
    await cluster.stop_node(node)
    ends = [event for event in world.events if event["kind"] == "broker.controlled-shutdown"]
    return {**ends[0], "took_us": world.clock.now_us() - began_us} if ends else None


async def knows_a_topic_over_a_slow_link(cluster: SimCluster, world: World) -> bool:
    """Whether a node with a 1.2 s round trip knows a new topic after 5 s. UpdateMetadata waits for the earlier
    response.
    """
    first, second = await two_followers(cluster)
    await cluster.slow(str(await cluster.controller()), str(second), "control", delay_ms=600)
    await cluster.create_topic("t", assignment={0: (first, second)})
    await world.clock.sleep_us(5_000_000)
    return '"t-0"' in json.dumps(await cluster.control.metadata(second))


async def seconds_until_start_fails(cluster: SimCluster, world: World) -> float:
    first, _ = await two_followers(cluster)
    await cluster.kill(first)
    await cluster.cut(str(first), "zookeeper", "zk")
    with pytest.raises(StartError, match="it exited with status") as raised:
        await cluster.restart(first)
    return raised.value.seconds


async def seconds_until_a_full_disk_is_noticed(cluster: SimCluster, world: World) -> float:
    """Returns the time from a node's registration on a full disk, which needs no space, until it halts."""
    first, _ = await two_followers(cluster)
    await cluster.kill(first)
    await cluster.disks.fill_disk(first)
    await cluster.restart(first)
    began_us = world.clock.now_us()

    async def check() -> str | None:
        return "it runs" if first in cluster.running else None

    await cluster.wait_until("it halts", check, timeout_s=10)
    (failure,) = (event for event in world.events if event["kind"] == "broker.log-dir-failed")
    assert (failure["writer"], failure["code"]) == (f"node-{first}.2", "ENOSPC")
    return (int(failure["t_us"]) - began_us) / 1e6


async def shape_of_a_new_topic(cluster: SimCluster, world: World) -> tuple[int, int]:
    """Returns the partition count and replication factor of a topic created with defaults."""
    controller = await cluster.controller()
    client = RequestClient(*cluster.route("0" if controller else "1", str(controller)))
    topic = CreatableTopic(name="t", num_partitions=-1, replication_factor=-1, assignments=[], configs=[])
    response = await client.request(CreateTopicsRequest(topics=[topic]), timeout_us=10_000_000)
    client.close()
    return response.topics[0].num_partitions, response.topics[0].replication_factor


async def topic_gets_deleted(cluster: SimCluster, world: World) -> bool:
    await cluster.create_topic("t", assignment={0: (0, 1)})
    await cluster.write("the topic was marked for deletion", partial(mark_deleted, name="t"))
    await cluster.wait_until_converged(timeout_s=10)
    return TP not in (await cluster.tree()).partitions


async def produce(cluster: SimCluster, value: bytes = b"v") -> Sent:
    client = Client(cluster, client_id="test", request_timeout_s=60)
    sent = await Producer(client).send(TP, [value], timeout_s=1)
    client.close()
    return sent


async def replicated_partition(cluster: SimCluster) -> tuple[str, str]:
    """Creates a partition with one record on two replicas, and returns the follower and the leader."""
    leader, follower = await two_followers(cluster)
    await cluster.create_topic("t", assignment={0: (leader, follower)})
    await cluster.wait_until_converged(timeout_s=10)
    assert (await produce(cluster)).type == "ok"
    return str(follower), str(leader)


async def seconds_to_produce(cluster: SimCluster, world: World) -> float:
    began_us = world.clock.now_us()
    assert (await produce(cluster)).type == "ok"
    return (world.clock.now_us() - began_us) / 1e6


async def seconds_to_produce_without_the_follower(cluster: SimCluster, world: World) -> float:
    await cluster.cut(*await replicated_partition(cluster), "data")
    return await seconds_to_produce(cluster, world)


async def seconds_to_produce_after_a_reset(cluster: SimCluster, world: World) -> float:
    follower, leader = await replicated_partition(cluster)
    await cluster.cut(leader, follower, "data")  # BeginQuorumEpoch would end the backoff
    await cluster.reset(follower, leader, "data")
    return await seconds_to_produce(cluster, world)


async def fetches_in_ten_idle_seconds(cluster: SimCluster, world: World) -> int:
    follower, leader = await replicated_partition(cluster)
    link = world.network.link(f"node-{follower}", f"node-{leader}", "data")
    before = link.requests
    await world.clock.sleep_us(10_000_000)
    return link.requests - before


async def error_with_one_replica_in_sync(cluster: SimCluster, world: World) -> str | None:
    """Returns the error for a record of 200 bytes."""
    follower, _ = await replicated_partition(cluster)
    await cluster.kill(int(follower))
    await wait_for_state(cluster, "only the leader is in sync", lambda state: len(state.isr) == 1)
    await cluster.wait_until_converged(timeout_s=10)
    return (await produce(cluster, bytes(200))).error


async def records_after_a_power_failure(cluster: SimCluster, world: World) -> int:
    """Returns how many of three records survive on the only replica, one second after they were acknowledged."""
    node, _ = await two_followers(cluster)
    await cluster.create_topic("t", assignment={0: (node,)})
    await cluster.wait_until_converged(timeout_s=10)
    for _ in range(3):
        assert (await produce(cluster)).type == "ok"
    await world.clock.sleep_us(1_000_000)
    await cluster.kill(node)
    world.disk(f"node-{node}").lose_last_write(torn=False)
    await cluster.restart(node)
    await cluster.wait_until_converged(timeout_s=10)
    client = Client(cluster, client_id="test")
    end = await log_end_offset(client, TP, node, timeout_s=5)
    client.close()
    return end


def test_replica_lag_time(tmp_path: Path) -> None:
    assert 1.5 < in_world(tmp_path, {"replica.lag.time.max.ms": 2000}, seconds_to_produce_without_the_follower) < 3.5
    assert 7.5 < in_world(tmp_path, {"replica.lag.time.max.ms": 8000}, seconds_to_produce_without_the_follower) < 12.5


def test_replica_fetch_wait(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, fetches_in_ten_idle_seconds) == pytest.approx(20, abs=2)
    config = {"replica.fetch.wait.max.ms": 2000}
    assert in_world(tmp_path, config, fetches_in_ten_idle_seconds) == pytest.approx(5, abs=2)


def test_replica_fetch_backoff(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, seconds_to_produce_after_a_reset) == pytest.approx(1, abs=0.1)
    config = {"replica.fetch.backoff.ms": 300}
    assert in_world(tmp_path, config, seconds_to_produce_after_a_reset) == pytest.approx(0.3, abs=0.1)


def test_limits_of_a_produce_request(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, error_with_one_replica_in_sync) is None
    assert in_world(tmp_path, {"min.insync.replicas": 2}, error_with_one_replica_in_sync) == "NOT_ENOUGH_REPLICAS"
    assert in_world(tmp_path, {"message.max.bytes": 200}, error_with_one_replica_in_sync) == "MESSAGE_TOO_LARGE"


def test_flush_intervals(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, records_after_a_power_failure) == 0
    assert in_world(tmp_path, {"log.flush.interval.messages": 2}, records_after_a_power_failure) == 2
    assert in_world(tmp_path, {"log.flush.interval.ms": 100}, records_after_a_power_failure) == 3


def test_unclean_election(tmp_path: Path) -> None:
    assert not in_world(tmp_path, {}, leads_out_of_sync)
    assert in_world(tmp_path, {"unclean.leader.election.enable": True}, leads_out_of_sync)


def test_auto_leader_rebalance(tmp_path: Path) -> None:
    config: dict[str, Any] = {"auto.leader.rebalance.enable": True, "leader.imbalance.check.interval.seconds": 8}
    assert in_world(tmp_path, config, leads_again)
    assert not in_world(tmp_path, config | {"auto.leader.rebalance.enable": False}, leads_again)
    assert not in_world(tmp_path, config | {"leader.imbalance.check.interval.seconds": 60}, leads_again)
    assert not in_world(tmp_path, config | {"leader.imbalance.per.broker.percentage": 100}, leads_again)


def test_controlled_shutdown_can_be_switched_off(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, shutdown_without_controller) is not None
    assert in_world(tmp_path, {"controlled.shutdown.enable": False}, shutdown_without_controller) is None


def test_controlled_shutdown_max_retries(tmp_path: Path) -> None:
    for config, tries in (({}, 3), ({"controlled.shutdown.max.retries": 5}, 5)):
        result = in_world(tmp_path, config, shutdown_without_controller)
        assert result is not None
        assert (result["done"], result["tries"]) == (False, tries)


def test_controlled_shutdown_backoff(tmp_path: Path) -> None:
    default, longer = (
        in_world(tmp_path, config, shutdown_without_controller)
        for config in ({}, {"controlled.shutdown.retry.backoff.ms": 1300})
    )
    assert default is not None and longer is not None
    assert longer["took_us"] - default["took_us"] == pytest.approx(2 * 1_000_000, abs=100_000)


def test_controller_socket_timeout(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, knows_a_topic_over_a_slow_link)
    assert not in_world(tmp_path, {"controller.socket.timeout.ms": 300}, knows_a_topic_over_a_slow_link)


def test_zookeeper_connection_timeout(tmp_path: Path) -> None:
    config = {"zookeeper.connection.timeout.ms": 700}
    assert in_world(tmp_path, config, seconds_until_start_fails) == pytest.approx(0.7, abs=0.1)
    assert in_world(tmp_path, {}, seconds_until_start_fails) == pytest.approx(18, abs=0.1)


def test_checkpoint_interval(tmp_path: Path) -> None:
    config = {"replica.high.watermark.checkpoint.interval.ms": 700}
    assert in_world(tmp_path, config, seconds_until_a_full_disk_is_noticed) == pytest.approx(0.7, abs=0.1)
    assert in_world(tmp_path, {}, seconds_until_a_full_disk_is_noticed) == pytest.approx(5, abs=0.1)


def test_deletion_can_be_switched_off(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, topic_gets_deleted)
    assert not in_world(tmp_path, {"delete.topic.enable": False}, topic_gets_deleted)


def test_default_partitions_and_replication_factor(tmp_path: Path) -> None:
    assert in_world(tmp_path, {}, shape_of_a_new_topic) == (1, 1)
    config = {"num.partitions": 3, "default.replication.factor": 2}
    assert in_world(tmp_path, config, shape_of_a_new_topic) == (3, 2)


async def is_created_on_first_use(cluster: SimCluster, world: World) -> bool:
    await Client(cluster).connection(0).request(MetadataRequest(topics=[MetadataRequestTopic(name=TP.topic)]), 5)
    await cluster.wait_until_converged(timeout_s=10)
    return TP in (await cluster.tree()).partitions


def test_auto_create_topics(tmp_path: Path) -> None:
    assert not in_world(tmp_path, {}, is_created_on_first_use)
    assert in_world(tmp_path, {"auto.create.topics.enable": True}, is_created_on_first_use)


def test_each_setting_has_a_test_here() -> None:
    text = Path(__file__).read_text(encoding="utf-8")
    assert [setting.name for setting in KAFKA_CONFIG if f'"{setting.name}":' not in text] == []
