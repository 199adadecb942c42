"""Admin actions on a running simulated cluster."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from kcontroller_chaos.admin import (
    AddNode,
    AddPartitions,
    AdminAction,
    DeleteTopic,
    ElectPreferred,
    ElectUnclean,
    SetConfig,
)
from pytest_kcontroller.cluster.base import MAX_ADDED_NODES, ClusterSettings
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.errors import UsageError, WaitTimeoutError
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.cluster import NO_LEADER, LeaderAndIsr, TopicPartition
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World

pytestmark = pytest.mark.simulated

LIMIT_S = 10
UNCLEAN = "unclean.leader.election.enable"


def on_cluster(directory: Path, script: Callable[[SimCluster], Awaitable[None]]) -> None:
    """Runs `script` on four nodes. Topic `t` has one partition on nodes 0 and 1, led by 0."""
    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, 1), scheduler.process("test")

        async def run() -> None:
            settings = ClusterSettings(nodes=4, session_timeout_ms=1000)
            cluster = await SimCluster.start(world, settings, directory, on_exit=lambda *_: None, loop=loop)
            await cluster.wait_until_converged(timeout_s=LIMIT_S)
            await cluster.create_topic("t", assignment={0: (0, 1)})
            await cluster.wait_until_converged(timeout_s=LIMIT_S)
            await script(cluster)
            await cluster.stop()

        scheduler.run_until_complete(loop.create_task(run(), name="test"))


async def execute(cluster: SimCluster, action: AdminAction) -> None:
    """Executes the action and waits for it to complete."""
    await action.execute(cluster)

    async def check() -> str | None:
        return action.pending_reason(await cluster.tree())

    await cluster.wait_until(f"{action} completes", check, timeout_s=LIMIT_S)


async def state(cluster: SimCluster, number: int = 0) -> LeaderAndIsr:
    found = (await cluster.tree()).partitions[TopicPartition("t", number)].state
    assert found is not None
    return found


async def wait_for(cluster: SimCluster, holds: Callable[[LeaderAndIsr], bool]) -> None:
    async def check() -> str | None:
        found = await state(cluster)
        return None if holds(found) else f"ZooKeeper holds {found}"

    await cluster.wait_until("the partition is as it should be", check, timeout_s=LIMIT_S)


def test_elect_preferred_restores_the_preferred_leader(tmp_path: Path) -> None:
    async def script(cluster: SimCluster) -> None:
        await cluster.kill(0)
        await wait_for(cluster, lambda now: now.leader == 1)
        await cluster.restart(0)
        await cluster.wait_until_converged(timeout_s=LIMIT_S)
        await execute(cluster, ElectPreferred(topic="t"))
        assert (await state(cluster)).leader == 0
        with pytest.raises(UsageError, match="there is no topic 'u'"):
            await execute(cluster, ElectPreferred(topic="u"))

    on_cluster(tmp_path, script)


def test_set_config_enables_unclean_election(tmp_path: Path) -> None:
    """The topic setting takes effect when it is written, and no longer applies once it is removed."""

    async def lose_all_in_sync(cluster: SimCluster) -> None:
        await cluster.kill(1)
        await wait_for(cluster, lambda now: now.isr == (0,))
        await cluster.kill(0)
        await wait_for(cluster, lambda now: now.leader == NO_LEADER)
        await cluster.restart(1)

    async def script(cluster: SimCluster) -> None:
        with pytest.raises(UsageError, match="there is no topic 'u'"):
            await execute(cluster, SetConfig(setting=UNCLEAN, value="true", topic="u"))
        await lose_all_in_sync(cluster)
        await execute(cluster, SetConfig(setting=UNCLEAN, value="true", topic="t"))
        await wait_for(cluster, lambda now: now.leader == 1)
        await cluster.restart(0)
        await cluster.wait_until_converged(timeout_s=LIMIT_S)
        await execute(cluster, SetConfig(setting=UNCLEAN, value="", topic="t"))
        await execute(cluster, ElectPreferred())
        await lose_all_in_sync(cluster)
        await asyncio.sleep(LIMIT_S)  # virtual time: the controller sees node 1 well before this ends
        assert (await state(cluster)).leader == NO_LEADER
        await execute(cluster, SetConfig(setting=UNCLEAN, value="true"))
        await wait_for(cluster, lambda now: now.leader == 1)

    on_cluster(tmp_path, script)


def test_elect_unclean_elects_a_leader_for_an_offline_partition(tmp_path: Path) -> None:
    async def script(cluster: SimCluster) -> None:
        await execute(cluster, ElectUnclean())
        assert (await state(cluster)).leader == 0  # a live leader is kept
        await cluster.kill(1)
        await wait_for(cluster, lambda now: now.isr == (0,))
        await cluster.kill(0)
        await wait_for(cluster, lambda now: now.leader == NO_LEADER)
        with pytest.raises(UsageError, match="t-0 cannot get a leader: t-0: no replica is eligible to lead"):
            await execute(cluster, ElectUnclean(topic="t"))
        await cluster.restart(1)
        await execute(cluster, ElectUnclean(topic="t"))
        found = await state(cluster)
        assert (found.leader, found.isr, found.recovering) == (1, (1,), True)

    on_cluster(tmp_path, script)


def test_add_partitions_continues_the_placement_and_elects_leaders(tmp_path: Path) -> None:
    async def script(cluster: SimCluster) -> None:
        await execute(cluster, AddPartitions(topic="t", partitions=3))
        placed = {tp.partition: now.assignment.replicas for tp, now in (await cluster.tree()).partitions.items()}
        assert placed == {0: (0, 1), 1: (1, 2), 2: (2, 3), 3: (3, 0)}  # ring of four, from broker 0 on
        assert [(await state(cluster, number)).leader for number in range(4)] == [0, 1, 2, 3]
        await cluster.wait_until_converged(timeout_s=LIMIT_S)

    on_cluster(tmp_path, script)


def test_add_partitions_rejects_what_kafka_rejects(tmp_path: Path) -> None:
    async def script(cluster: SimCluster) -> None:
        for assignment, message in (
            ({}, "the assignment is empty"),
            ({0: (2, 3)}, "the strategy assigned the partitions 0, not 1"),
            ({1: (2,)}, "partition 1 has 1 replicas, not 2"),
            ({1: (2, 9)}, "partition 1 is assigned to unknown broker 9"),
        ):
            with pytest.raises(UsageError, match=message):
                await cluster.add_partitions("t", assignment=assignment)
        with pytest.raises(UsageError, match="there is no topic 'u'"):
            await cluster.add_partitions("u")
        await cluster.kill(1)
        await DeleteTopic(topic="t").execute(cluster)
        with pytest.raises(UsageError, match="the topic 't' is being deleted"):
            await cluster.add_partitions("t")

    on_cluster(tmp_path, script)


def test_pending_deletion_names_the_offline_node(tmp_path: Path) -> None:
    async def script(cluster: SimCluster) -> None:
        with pytest.raises(UsageError, match="there is no topic 'u'"):
            await DeleteTopic(topic="u").execute(cluster)
        await cluster.kill(1)
        await DeleteTopic(topic="t").execute(cluster)
        waits = "the deletion of 't' waits for node 1: a broker with replicas of it is not registered"
        with pytest.raises(WaitTimeoutError, match=waits):
            await cluster.wait_until_converged(timeout_s=5)
        assert DeleteTopic(topic="t").pending_reason(await cluster.tree()) == waits
        for call in (DeleteTopic(topic="t").execute(cluster), cluster.create_topic("t")):
            with pytest.raises(UsageError, match="the topic 't' is being deleted"):
                await call
        await cluster.restart(1)
        await cluster.wait_until_converged(timeout_s=LIMIT_S)
        assert not (await cluster.tree()).partitions
        await cluster.create_topic("t", assignment={0: (1, 2)})
        await cluster.wait_until_converged(timeout_s=LIMIT_S)
        assert (await state(cluster)).leader_epoch == 0, "it is another topic"

    on_cluster(tmp_path, script)


def test_added_node_can_lead_and_become_controller(tmp_path: Path) -> None:
    async def script(cluster: SimCluster) -> None:
        await execute(cluster, AddNode())
        assert cluster.nodes == cluster.running == (0, 1, 2, 3, 4)
        await cluster.wait_until_converged(timeout_s=LIMIT_S)
        await cluster.add_partitions("t", assignment={1: (4, 0)})
        await cluster.wait_until_converged(timeout_s=LIMIT_S)
        assert (await state(cluster, 1)).leader == 4
        for node in (0, 1, 2, 3):
            await cluster.kill(node)
        assert await cluster.wait_for_controller(other_than=0, timeout_s=LIMIT_S) is not None
        await wait_for(cluster, lambda now: now.leader == NO_LEADER)
        assert await cluster.controller() == 4

    on_cluster(tmp_path, script)


def test_add_node_rejects_a_paused_node_and_too_many_nodes(tmp_path: Path) -> None:
    async def script(cluster: SimCluster) -> None:
        await cluster.pause(2)
        with pytest.raises(UsageError, match="node 2 is paused, so it cannot receive a new node's address"):
            await execute(cluster, AddNode())
        await cluster.resume(2)
        for _ in range(MAX_ADDED_NODES):
            await execute(cluster, AddNode())
        with pytest.raises(UsageError, match="at most 8 nodes can be added"):
            await execute(cluster, AddNode())

    on_cluster(tmp_path, script)


@pytest.mark.parametrize(
    ("setting", "value", "message"),
    [
        ("controlled.shutdown.enable", "true", "cannot be changed while nodes run"),
        ("unclean.leader.election", "true", "unknown Kafka setting 'unclean.leader.election'"),
        (UNCLEAN, "perhaps", "is not true or false"),
    ],
)
def test_invalid_set_config_is_rejected_at_validation(setting: str, value: str, message: str) -> None:
    problem = SetConfig(setting=setting, value=value).check_cluster_size(3)
    assert problem is not None
    assert message in problem[1]
