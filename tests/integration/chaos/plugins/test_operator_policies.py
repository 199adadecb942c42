"""Policies that read the controller's id, a topic's config, out-of-sync replicas or other topics."""

import json
from pathlib import Path

import pytest

from kcontroller_chaos.history import read_history
from pytest_kcontroller.cli import main
from pytest_kcontroller.hookspecs import hookimpl
from tests.tools import operator_policies

PLUGIN = ["--plugin", operator_policies.__name__, "--plugin", __name__]
SELECTORS = {
    "preferred": "off-controller",
    "controlled_shutdown": "by-min-isr",
    "offline": "caught-up",
    "reassigned": "weighted",
}
CLUSTER = {"nodes": 4, "plugins": [operator_policies.__name__], "selectors": SELECTORS, "assignment": "spread-pairs"}
CAMPAIGN = """
campaign = { name = "one-kill", duration_s = 3 }
cluster = { session_timeout_ms = 1000 }
topics = [{ name = "orders", replicas = [[1, 2, 0]], config = { "min.insync.replicas" = 2 } }]
faults = [{ kind = "kill", target = "node:1", at_s = 0.5, duration_s = 2 }]
"""


class Forgetful(operator_policies.Cheapest):
    name = "forgetful"
    defines_preferred_leader = False

    def cost(self, partition):
        return lambda broker: partition.log_ends.get(broker, (-1, 0))


class Telling:
    """Fails with everything that it has read."""

    name = "telling"
    needs_config = True

    def select(self, partition, reason):
        cluster = partition.cluster
        raise ValueError(
            dict(partition.config), cluster.controller, cluster.out_of_sync(1), cluster.topics["orders"][0]
        )


@hookimpl
def kcontroller_leader_selectors():
    return [Forgetful, Telling]


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("one-kill.toml").write_text(CAMPAIGN)


@pytest.fixture(autouse=True)
def importable(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[4]))


def replicas(cluster, topic):
    return [p["replicas"] for p in cluster.describe()["partitions"] if p["topic"] == topic]


@pytest.mark.slow
@pytest.mark.parametrize(
    "backend",
    [
        pytest.param("sim", marks=[pytest.mark.simulated, pytest.mark.kcontroller(backend="sim", **CLUSTER)]),
        pytest.param("process", marks=[pytest.mark.exhaustive, pytest.mark.kcontroller(backend="process", **CLUSTER)]),
    ],
)
def test_the_policies_decide_in_a_cluster(kcluster, backend):
    controller = kcluster.controller
    a, b, c = sorted({0, 1, 2, 3} - {controller})

    # spread-pairs uses each of the six pairs once, and off-controller chooses the first leaders
    for number in range(6):
        kcluster.create_topic(f"pair-{number}", replication_factor=2)
    assert len({frozenset(replicas(kcluster, f"pair-{number}")[0]) for number in range(6)}) == 6
    assert controller not in [kcluster.leader(f"pair-{number}") for number in range(6)]

    # weighted: b leads fewer partitions than c, but a heavy one
    kcluster.create_topic("payments", assignment={0: [b]})
    kcluster.create_topic("light", assignment=dict.fromkeys(range(4), (c,)))
    kcluster.create_topic("moved", assignment={0: [a]})
    kcluster.reassign("moved", 0, [b, c])
    kcluster.wait_until_converged()
    assert kcluster.leader("moved") == c

    # by-min-isr sees a config that was changed after the topic's first election
    for topic in ("plain", "critical"):
        kcluster.create_topic(topic, assignment={0: [a, b, c]})
    kcluster.set_config("min.insync.replicas", 2, topic="critical")
    kcluster.stop(a)
    kcluster.wait_until_converged()
    assert (kcluster.leader("plain"), kcluster.leader("critical")) == (b, c)

    # caught-up: a cannot rejoin the ISR of a partition whose only in-sync replica dies
    kcluster.create_topic("stuck", assignment={0: [c, a]})
    kcluster.kill(c)
    kcluster.wait_until(lambda: kcluster.leader("stuck") == -1)
    kcluster.restart(a)
    kcluster.create_topic("orders", assignment={0: [b, a, controller]})
    kcluster.kill(b)
    kcluster.wait_until(lambda: kcluster.leader("orders") != b)
    assert kcluster.leader("orders") == controller
    kcluster.restart(b)
    kcluster.restart(c)
    kcluster.wait_until_converged()
    kcluster.check()


@pytest.mark.exhaustive
@pytest.mark.simulated
@pytest.mark.parametrize("name", ["off-controller", "by-min-isr", "caught-up", "spread-pairs"])
def test_a_policy_passes_the_contract(name):
    reasons = ["--reason=preferred"] if name in SELECTORS.values() else []
    assert main(["plugins", "check", name, *reasons, *PLUGIN]) == 0


@pytest.mark.exhaustive
@pytest.mark.simulated
def test_the_policies_pass_the_campaign_for_plugins(project):
    chosen = [f"--selector={reason}={name}" for reason, name in SELECTORS.items()]
    plugin = f"--plugin={operator_policies.__name__}"
    assert main(["campaign", "run", "builtin:plugins", "--backend=sim", "--seeds=6", *chosen, plugin]) == 0


@pytest.mark.simulated
def test_run_selector_repeats_a_call_of_a_run(project, capsys):
    assert main(["campaign", "run", "one-kill.toml", "--backend=sim", "--selector=offline=telling", *PLUGIN]) == 1
    (history,) = map(read_history, Path("runs").glob("*/*/history"))
    failure = history.of("selector.bad-answer")[0]
    assert "{'min.insync.replicas': '2'}, 0, 0, PlacedPartition(replicas=(1, 2, 0), leader=1)" in failure["why"]
    capsys.readouterr()
    assert main(["run-selector", "telling", failure["input"], "--json", *PLUGIN]) == 1
    assert failure["why"] in json.loads(capsys.readouterr().out)["rejected"]


@pytest.mark.exhaustive
@pytest.mark.simulated
def test_reading_undeclared_log_ends_fails_a_campaign_and_its_repeated_call(project, capsys):
    assert main(["campaign", "run", "one-kill.toml", "--backend=sim", "--selector=offline=forgetful", *PLUGIN]) == 1
    assert "`needs_log_ends`" in capsys.readouterr().out
    (history,) = map(read_history, Path("runs").glob("*/*/history"))
    assert main(["run-selector", "forgetful", history.of("selector.bad-answer")[0]["input"], *PLUGIN]) == 1
    assert "`needs_log_ends`" in capsys.readouterr().out


@pytest.mark.simulated
def test_rebalance_supplies_the_configs_of_a_layout(project, capsys):
    header = "Topic: a\tPartitionCount: 1\tReplicationFactor: 1\tConfigs: cleanup.policy=compact\n"
    partition = "\tTopic: a\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1\n"
    Path("described.txt").write_text(header + partition)
    Path("plain.json").write_text(json.dumps({"partitions": [{"topic": "a", "partition": 0, "replicas": [1]}]}))
    results = []
    for layout in ("described.txt", "plain.json"):
        options = ["--assignment=compacted-last", "--brokers=1,2", "--racks=1=a,2=a", "--json"]
        assert main(["rebalance", layout, *options, *PLUGIN]) == 0
        result = json.loads(capsys.readouterr().out)
        moves = [moved["replicas"] for moved in result["plan"]["partitions"]]
        results.append((moves, any("an empty `config`" in note for note in result["notes"])))
    assert results == [([[2]], False), ([], True)]
