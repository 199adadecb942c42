"""The shrunk schedules of bugs that a hunt found in the built-in nodes."""

import asyncio
from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.conformance.scene import SETTINGS, Scene
from kcontroller_chaos.conformance.simulated import run_simulated
from pytest_kcontroller.broker.log_dir import LogDirs
from pytest_kcontroller.cluster.admin.reassignments import request_reassignment
from pytest_kcontroller.model.cluster import TopicPartition

pytestmark = pytest.mark.simulated

CAMPAIGNS = Path(__file__).parents[2] / "data" / "campaigns"


@pytest.mark.slow
def test_a_halting_broker_adds_no_lagging_follower_to_the_isr(monkeypatch):
    spec = search.RunSpec.from_file(CAMPAIGNS / "halting_broker.toml", backend="sim", keep=False)
    [fixed] = search.run(spec, [464], executor=search.InProcessExecutor())
    assert fixed.verdict == "held"
    monkeypatch.setattr(LogDirs, "halted", False)
    [broken] = search.run(spec, [464], executor=search.InProcessExecutor())
    assert {"acknowledged-records-survive", "isr-changes-have-causes"} <= set(broken.violated)


def test_create_partitions_does_not_take_another_clients_write_for_its_own():
    spec = search.RunSpec.from_file(CAMPAIGNS / "concurrent_partitions.toml", backend="sim", keep=False)
    [summary] = search.run(spec, [1], executor=search.InProcessExecutor())
    assert summary.verdict == "held"


def test_rejecting_a_plan_entry_keeps_a_newer_one(tmp_path):
    """Each partition's invalid entry is replaced a little later than the previous one's, to hit every gap."""

    async def action(testbed):
        scene, count = Scene(testbed, 2), 20
        await scene.start()
        await scene.create("t", [[101]] * count)
        for number in range(count):
            await scene.settle()
            await scene.reassign([("t", number, [102, 102])])
            await asyncio.sleep(number / 5000)
            await request_reassignment(testbed.cluster.admin, {TopicPartition("t", number): (102,)})
            await scene.settle()
            await scene.alter("t", number, [101, 102])
        await scene.settle()
        return (await scene.json("/brokers/topics/t"))["partitions"]

    assert list(run_simulated(action, tmp_path, SETTINGS).values()) == [[102]] * 20
