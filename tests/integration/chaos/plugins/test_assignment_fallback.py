"""With `assignment_fallback`, the default strategy places an initial topic that the chosen one rightly rejects."""

import json
import shutil
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools import cordon, hunted_plugins
from tests.tools.programs import run_kcontroller, run_pytest
from tests.tools.tiers import exhaustive

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

CAMPAIGN = """
[campaign]
name = "small"
duration_s = 1
concurrent_topics = {concurrent}

[cluster]
nodes = 2
assignment = "{strategy}"
assignment_fallback = {fallback}

[[topics]]
name = "{topic}"
replication_factor = 2

[[faults]]
kind = "latency"
at_s = 0
duration_s = 0.2
"""
FITTING_TOPIC = '[[topics]]\nname = "fits"\nreplication_factor = 1\n'
PLUGINS = ("--plugin", "cordon")
RUN = ("campaign", "run", "small.toml", "--backend", "sim", *PLUGINS)
PLACED_NOTHING = "the assignment strategy cordon placed nothing"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    shutil.copy(cordon.__file__, tmp_path)
    shutil.copy(hunted_plugins.__file__, tmp_path)
    monkeypatch.chdir(tmp_path)


def write_campaign(more="", *, strategy="cordon", topic="wide", fallback="true", concurrent="false"):
    text = CAMPAIGN.format(strategy=strategy, topic=topic, fallback=fallback, concurrent=concurrent)
    Path("small.toml").write_text(text + more)


def kcontroller(*arguments):
    return run_kcontroller(*arguments, cwd=Path.cwd(), timeout=scaled(200))


@pytest.mark.parametrize("concurrent", ["false", "true"])
def test_the_run_and_its_replay_hold(concurrent):
    write_campaign(FITTING_TOPIC, concurrent=concurrent)

    done = kcontroller(*RUN)

    assert done.returncode == 0, done.stdout
    assert "cordon: 2 calls; it rejected 1 initial topic, which the default strategy placed" in done.stdout
    (run,) = Path("runs/small").iterdir()
    (calls,) = json.loads((run / "verdicts.json").read_text())["plugin_calls"]
    assert (calls["calls"], calls["rejected"], calls["placed_by_default"]) == (2, 1, 1)
    assert kcontroller("replay", run).returncode == 0


def test_without_the_key_the_rejection_ends_the_run():
    write_campaign(FITTING_TOPIC, fallback="false")

    done = kcontroller(*RUN)

    assert done.returncode == 6
    assert "`assignment_fallback = true`" in done.stdout


def test_a_rejection_that_breaks_a_rule_ends_the_run():
    write_campaign(FITTING_TOPIC, strategy="rejects", topic="late")

    done = kcontroller(*RUN, "--plugin", "hunted_plugins")

    assert done.returncode == 1
    assert "was rejected by the assignment strategy rejects: not today" in done.stdout


def test_a_later_request_stays_rejected():
    action = (
        '[[workload]]\nkind = "admin"\naction = "create_topic"\nat_s = 0.5\ntopic = "new"\nreplication_factor = 2\n'
    )
    write_campaign(f"{FITTING_TOPIC}{action}[thresholds]\noperations_ok = 0\n")

    done = kcontroller(*RUN)

    assert done.returncode == 0
    assert "0 of 1 operations succeeded" in done.stdout


@pytest.mark.parametrize("command", [RUN, ("hunt", "small.toml", "--max-runs", "1", *PLUGINS)], ids=["run", "hunt"])
def test_a_command_in_which_the_strategy_placed_nothing_is_unknown(command, monkeypatch):
    write_campaign()
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")

    done = kcontroller(*command)

    assert done.returncode == 4
    assert f"unknown: {PLACED_NOTHING}" in done.stdout
    if command == RUN:
        assert f"failed:** {PLACED_NOTHING}" in Path("summary.md").read_text()


@pytest.mark.exhaustive
def test_one_of_several_shards_only_notes_that_the_strategy_placed_nothing():
    write_campaign()

    done = kcontroller(*RUN, "--seeds", "1..2", "--shard", "2/2")

    assert done.returncode == 0
    assert f"note: in this shard, {PLACED_NOTHING}" in done.stdout


@pytest.mark.exhaustive
@pytest.mark.parametrize(("more", "status"), [("", 1), exhaustive(FITTING_TOPIC, 0)], ids=["nothing", "one topic"])
def test_pytest_fails_a_session_in_which_the_strategy_placed_nothing(more, status):
    write_campaign(more)

    done = run_pytest("small.toml", "--kc-backend=sim", "--kc-plugin=cordon", cwd=Path.cwd(), timeout=scaled(200))

    assert done.returncode == status, done.stdout
    assert (PLACED_NOTHING in done.stdout) == bool(status)


@pytest.mark.exhaustive
def test_compare_leaves_out_a_run_that_the_default_strategy_placed():
    pytest.importorskip("numpy", reason="compare needs its extra")
    write_campaign(FITTING_TOPIC)

    options = ["--a", "assignment=striped", "--b", "assignment=cordon", "--seeds", "1", "--jobs", "1"]
    done = kcontroller("compare", "small.toml", *options, *PLUGINS)

    assert done.returncode == 4
    assert "the default strategy placed an initial topic" in done.stdout
