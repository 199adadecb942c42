"""The key `controllers` and its option: what a campaign may then do, and what is rejected before the start."""

from dataclasses import replace

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.campaign.toml_writer import with_defaults
from kcontroller_chaos.runner.run import cluster_settings
from kcontroller_chaos.search import RunSpec, StoredRun, StoredSchedule, regression, run
from kcontroller_chaos.search.describe import run_command
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError

HEAD = '[campaign]\nname = "c"\nduration_s = 60\n[cluster]\n'
KEY = f"{HEAD}controllers = 2\n"


def with_fault(keys, head=KEY, **options):
    return RunSpec(campaign=f"{head}[[faults]]\nat_s = 0\n{keys}\n", **{"backend": "kafka", **options})


@pytest.mark.parametrize(
    "keys",
    [
        'kind = "kill"\ntarget = "node:102"',
        'kind = "partition"\nmode = "control"\ntarget = "node:0"\npeer = 101',
        'kind = "partition"\nmode = "majorities-ring"',
        'kind = "clock_jump"',
        'kind = "stall"\ntarget = "node:101"',
        'kind = "disk_wipe"\ntarget = "random"',
    ],
)
def test_a_fault_that_fits_its_target_runs_on_kafka_alone(keys):
    assert [backend.name for backend in backends.supporting(with_fault(keys).load_campaign())] == ["kafka"]


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ('kind = "kill"\ntarget = "node:103"', "there is no node 103"),
        ('kind = "clock_jump"\ntarget = "random"', "needs a built-in node, but 'random' may be a Kafka broker"),
        ('kind = "stall"\ntarget = "node:1"', "needs a built-in node"),
        ('kind = "disk_wipe"', "needs a broker's disk, but 'controller' only controls"),
        ('kind = "drop_reply"\nrequest = "LeaderAndIsr"', "receives no LeaderAndIsr request"),
        ('kind = "drop_reply"\nrequest = "Produce"', "a cluster with `controllers` has none"),
        ('kind = "produce_error"\ntarget = "node:1"', "a cluster with `controllers` has none"),
        ('kind = "kill"\n[generator]\nfaults = ["produce_error"]', "a cluster with `controllers` has none"),
        ('kind = "late_ephemerals"', "backend 'kafka' does not support"),
        ('kind = "kill"\n[[topics]]\nname = "t"\nreplicas = [[0, 101]]', "partition 0: .*101"),
        ('kind = "kill"\n[[topics]]\nname = "t"\nreplication_factor = 4', "4 replicas do not fit on 3 nodes"),
    ],
)
def test_other_entries_are_rejected(keys, error):
    with pytest.raises(UsageError, match=error):
        with_fault(keys).check()


def test_an_option_of_vary_is_checked_for_every_seed():
    spec = RunSpec(
        campaign=f"{HEAD}[vary.who.all]\nweight = 999\n[vary.who.some]\ncluster.controllers = 1", backend="sim"
    )
    with pytest.raises(UsageError, match="controllers=1 needs Apache Kafka's brokers"):
        spec.check()


def test_generated_faults_get_a_target_of_their_role():
    generator = '[generator]\nfaults = ["clock_jump", "disk_wipe", "kill"]\nevery_s = [0.5, 1]\nmax_concurrent = 9'
    actions = build_schedule(RunSpec(campaign=KEY + generator).load_campaign(), 1).actions
    assert {(action.kind, action.target) for action in actions} == {
        ("clock_jump", "controller"),
        ("disk_wipe", "random"),
        ("kill", "controller"),
        ("kill", "random"),
    }


def test_the_option_applies_before_the_file_is_checked_and_is_passed_on():
    spec = with_fault('kind = "kill"\ntarget = "node:101"', HEAD, controllers=1)
    campaign = spec.load_campaign()
    assert run_command(spec).endswith("--backend kafka --controllers 1")
    assert "controllers = 1" in with_defaults(campaign, cluster_settings(campaign, spec), apache=True)
    source = regression.source_of(replace(spec, schedule=StoredSchedule(1, ())), "epochs-grow")
    assert regression.spec_in(source).controllers == 1


@pytest.mark.slow
def test_zero_overrides_the_file_also_in_a_replay(tmp_path):
    head = KEY.replace("60", "1")
    (summary,) = run(with_fault('kind = "depose"', head, backend="sim", controllers=0, out=tmp_path))
    assert summary.verdict == "held"
    assert StoredRun.load(summary.directory).spec.controllers == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("campaign run c.toml --backend sim", "c.toml: controllers=2 needs Apache Kafka's brokers"),
        ("campaign run c.toml --backend sim --controllers 1", "--controllers: backend 'sim' runs no Apache Kafka"),
        ("campaign run c.toml --controllers -1", "--controllers: must be 0 to 9, not -1"),
        ("replay c.toml --kafka-release 2.8.2", "request versions of Kafka 3.9"),
        ("replay . --controllers 1", "a run directory records its own controllers"),
        ("compare c.toml --b kafka_release=2.8.2 --a kafka_release=2.8.2", "request versions of Kafka 3.9"),
        ("hunt c.toml", "kcontroller campaign run c.toml --seeds 1 --backend kafka"),
        ("up --controllers 2 --kafka-release 2.8.2", "request versions of Kafka 3.9"),
    ],
)
def test_commands_reject_what_cannot_work(command, error, tmp_path, monkeypatch, capsys):
    (tmp_path / "c.toml").write_text(with_fault('kind = "kill"').campaign)
    monkeypatch.chdir(tmp_path)
    assert main(command.split()) == 2
    assert error in capsys.readouterr().err
