"""Faults work with the basic cluster interface alone, without node reports, as they must for Apache Kafka."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, NoReturn

import pytest

from kcontroller_chaos.backends.run import Run, perform
from kcontroller_chaos.backends.sim import SimRun
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.history.read import History
from kcontroller_chaos.runner.engine import Engine
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import BROKERS, PEERS
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.history import TriggerMissed
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World

CAMPAIGN = """
[campaign]
name = "silent"
duration_s = 20
seeds = "1"

[cluster]
nodes = 3
session_timeout_ms = 1000

[[topics]]
name = "orders"
partitions = 2
replication_factor = 3

[[faults]]
kind = "kill"
target = "controller"
at_s = 1
duration_s = 2

[[faults]]
kind = "session_expiry"
mode = "server"
target = "controller"
at_s = 6

[[faults]]
kind = "partition"
mode = "control"
target = "random"
at_s = 9
duration_s = 1

[[faults]]
kind = "latency"
mode = "zookeeper"
target = "random"
delay_ms = 100
at_s = 12
duration_s = 1

[[faults]]
kind = "pause"
target = "controller"
at_s = 15
duration_s = 3
"""


class SilentCluster(SimCluster):
    """Supports only brokers and links between them, and fails if a node is queried anyway."""

    capabilities = (BROKERS, PEERS)

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.control.status = self.control.metadata = self._fail  # type: ignore[method-assign]

    async def _fail(self, node: int) -> NoReturn:
        raise AssertionError("a node was queried")


class ForgetfulCluster(SimCluster):
    """Its controller does not know all of its nodes."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.control.metrics = self._metrics  # type: ignore[method-assign]

    async def _metrics(self, node: int) -> Mapping[str, int]:
        return {"ActiveBrokerCount": 2}


class SilentRun(SimRun):
    cluster_class: type[SimCluster] = SilentCluster

    async def open(self) -> None:
        self._cluster = await self.cluster_class.start(
            self._world, self.settings, self.directory, on_exit=self.exited, loop=self._loop
        )


class ForgetfulRun(SilentRun):
    cluster_class = ForgetfulCluster


@pytest.mark.exhaustive
def test_records_that_the_controller_did_not_know_all_nodes_before_the_first_topic(tmp_path: Path) -> None:
    """The topic's leaders may then differ between two runs of the same seed."""
    file = tmp_path / "forgetful.toml"
    file.write_text(CAMPAIGN.partition("[[faults]]")[0], encoding="utf-8")
    campaign = load_campaign(file)

    async def work(run: Run) -> None:
        engine = Engine(run.cluster, run.feed(), run.clock, run.record, duration_s=campaign.duration_s)
        await engine.run(build_schedule(campaign, 1))

    with Scheduler() as scheduler, unscaled():
        loop = scheduler.process("engine")
        run = ForgetfulRun(World(scheduler, 1), loop, ClusterSettings(nodes=3, session_timeout_ms=1000), tmp_path)
        scheduler.run_until_complete(loop.create_task(perform(run, work)))
        (missed,) = run.history().of(TriggerMissed)
    assert TriggerMissed.text.format(**missed) == "registration of all nodes with a controller did not happen in 10.0 s"


def test_faults_are_injected_and_observed_without_node_reports(tmp_path: Path) -> None:
    file = tmp_path / "silent.toml"
    file.write_text(CAMPAIGN, encoding="utf-8")
    campaign = load_campaign(file)
    converged: list[bool] = []

    async def work(run: Run) -> None:
        engine = Engine(run.cluster, run.feed(), run.clock, run.record, duration_s=campaign.duration_s)
        await engine.run(build_schedule(campaign, 1))
        await run.cluster.wait_until_converged(timeout_s=10)
        converged.append(True)

    with Scheduler() as scheduler, unscaled():
        loop = scheduler.process("engine")
        run = SilentRun(World(scheduler, 1), loop, ClusterSettings(nodes=3, session_timeout_ms=1000), tmp_path)
        scheduler.run_until_complete(loop.create_task(perform(run, work)))
        history: History = run.history()

    assert converged
    observed = {event["fault_kind"] for event in history.of("fault.observed")}
    assert observed == {fault.kind for fault in campaign.fault_classes}
    assert not history.of("fault.not-applied", "fault.not-observed", "fault.not-healed", "host.overload")
    assert not history.of("node.status", "node.metadata")
    assert len(history.of("zk.tree")) == 1
