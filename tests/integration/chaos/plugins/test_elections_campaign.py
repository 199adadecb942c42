"""`builtin:elections` gives any selector a choice for every reason, in steps that follow events."""

import pytest

from kcontroller_chaos.history import read_history
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import ExitCode
from tests.tools.campaign_command import only_run, verdicts
from tests.tools.tiers import exhaustive

REASONS = {"offline", "preferred", "reassigned", "controlled_shutdown"}
SIM = "--backend=sim"


def run(out, selector, *options):
    arguments = ["builtin:elections", "--plugin=tests.tools.election_selectors", f"--out={out}", *options]
    arguments += [f"--selector={reason}={selector}" for reason in sorted(REASONS)]
    return main(["campaign", "run", *arguments])


def reasons_with_choice(out):
    return {calls["reason"] for calls in verdicts(only_run(out))["plugin_calls"] if calls["with_choice"]}


@pytest.mark.simulated
@pytest.mark.parametrize("selector", ["last", exhaustive("highest")])
def test_a_correct_selector_has_a_choice_for_every_reason(tmp_path, selector):
    assert run(tmp_path, selector, SIM) == ExitCode.OK
    assert reasons_with_choice(tmp_path) == REASONS

    history = read_history(only_run(tmp_path) / "history")
    assert not history.of("trigger.missed")
    preferred = [row for row in history.rows("leader.elected") if row["reason"] == "preferred"]
    assert {len(row["isr"]) for row in preferred} == {3}, "the election did not wait for the restarted broker"


@pytest.mark.simulated
@pytest.mark.parametrize("selector", ["first-replica", exhaustive("alone")])
def test_a_broken_selector_is_violated(tmp_path, selector, capsys):
    assert run(tmp_path, selector, SIM) == ExitCode.VIOLATED
    assert "selector-results-valid: " in capsys.readouterr().out


@pytest.mark.simulated
@pytest.mark.slow
def test_no_step_follows_if_the_cluster_never_converges(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("kcontroller_chaos.runner.engine.WHEN_CONVERGED_S", 30)
    assert run(tmp_path, "declining", SIM) == ExitCode.VIOLATED
    output = capsys.readouterr().out
    assert "1 of 4 faults applied, 0 of 4 operations succeeded" in output
    assert "converged:expiry did not happen in 30 s" in output
    assert "converged:stop can no longer happen" in output


@pytest.mark.jvm
@pytest.mark.exhaustive
def test_on_kafkas_brokers(tmp_path, kafka_release):
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    assert run(tmp_path, "highest", "--controllers=2") == ExitCode.OK
    assert reasons_with_choice(tmp_path) == REASONS
