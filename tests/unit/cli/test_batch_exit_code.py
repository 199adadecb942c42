"""The exit code of a batch, and what it prints if an error or Ctrl-C ends it early."""

from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import RunSpec, RunSummary
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.campaigns.batch import Batch
from pytest_kcontroller.cli.output.step_summary import STEP_SUMMARY
from pytest_kcontroller.errors import ExitCode, UsageError

CAMPAIGN = '[campaign]\nname = "x"\nduration_s = 5\n'


@pytest.fixture(autouse=True)
def no_step_summary(monkeypatch):
    monkeypatch.delenv(STEP_SUMMARY, raising=False)


def batch_of(*results):
    """Each result is the verdict of a run, or the exception that it raises."""

    def run(specs):
        for spec, result in zip(specs, results, strict=True):
            if isinstance(result, BaseException):
                raise result
            yield RunSummary(spec=spec, verdict=Outcome(result), seconds=1, directory=Path("runs/x"), details={})

    specs = [RunSpec(campaign=CAMPAIGN, seed=seed) for seed in range(len(results))]
    return Batch(specs, open_executor=lambda _: nullcontext(SimpleNamespace(run=run)))


@pytest.mark.parametrize(
    ("verdicts", "code"),
    [
        (["held", "held", "held"], ExitCode.OK),
        (["held", "unknown", "held"], ExitCode.UNKNOWN),
        (["unknown", "violated", "environment"], ExitCode.VIOLATED),
    ],
)
def test_the_worst_run_decides(verdicts, code, capsys):
    assert batch_of(*verdicts).execute() == code
    assert "3 runs" in capsys.readouterr().out


def test_an_error_does_not_hide_a_violation(capsys):
    assert batch_of("held", "violated", UsageError("no disk")).execute() == ExitCode.VIOLATED
    assert "no disk" in capsys.readouterr().err


def test_an_error_is_raised_after_the_totals_if_nothing_was_violated(capsys):
    with pytest.raises(UsageError):
        batch_of("held", "unknown", UsageError("no disk", hint="add one")).execute()
    output = capsys.readouterr().out
    assert "stopped after 2 of 3 runs: no disk\n" in output
    assert "add one" not in output


def test_an_error_in_the_first_run_prints_no_totals(capsys):
    with pytest.raises(UsageError):
        batch_of(UsageError("no disk"), "held").execute()
    assert capsys.readouterr().out == ""


def test_ctrl_c_is_raised_even_after_a_violation():
    batch = batch_of("violated", KeyboardInterrupt())
    with pytest.raises(KeyboardInterrupt):
        batch.execute()
    assert batch.stopped == "interrupted"


@pytest.mark.parametrize(
    ("options", "status", "reason"),
    [
        (["missing.toml"], ExitCode.USAGE, "missing.toml"),
        (["builtin:smoke", "--seeds", "1", "--shard", "2/2"], 5, "none for this shard"),
    ],
    ids=["an error", "an empty shard"],
)
def test_a_command_without_runs_gives_its_reason_in_the_step_summary(options, status, reason, tmp_path, monkeypatch):
    monkeypatch.setenv(STEP_SUMMARY, str(tmp_path / "summary.md"))

    assert main(["campaign", "run", *options, "--backend", "sim"]) == status

    summary = (tmp_path / "summary.md").read_text()
    assert summary.startswith("**kcontroller campaign run failed:**")
    assert reason in summary
