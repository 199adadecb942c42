"""Output that cannot be written does not replace a command's result."""

import json
import os
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path

import pytest

from kcontroller_chaos.conformance import checking
from kcontroller_chaos.history.rundir import RunDirectory
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.campaigns import conform as conform_command
from tests.tools.tiers import exhaustive

FULL = Path("/dev/full")
BUG = "builtin:mutants/KAFKA-5083 --mutant KAFKA-5083"
VARIANT = "--b selectors.offline=least-loaded --seeds 1 --jobs 1"

pytestmark = [pytest.mark.simulated, pytest.mark.skipif(not FULL.exists(), reason="needs /dev/full")]


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def kcontroller(command):
    return main(command.split())


@pytest.mark.parametrize(
    ("command", "status"),
    [
        ("hunt --max-seconds 0", 5),
        exhaustive("hunt --max-seconds 0 --json", 5),
        exhaustive("conform 1003 --mutant KAFKA-1188", 1),
        ("pack . -o ../nothing-packed", 5),
        exhaustive("plugins list --plugin no_such_plugin", 2),
        exhaustive("plugins list --plugin no_such_plugin --json", 2),
        ("campaign new mine.toml", 0),
    ],
)
def test_full_streams_keep_the_status(command, status):
    with (
        FULL.open("w", buffering=1) as stdout,
        FULL.open("w", buffering=1) as stderr,
        redirect_stdout(stdout),
        redirect_stderr(stderr),
    ):
        assert kcontroller(command) == status


def test_closed_pipe_keeps_the_status():
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "w", buffering=1) as stdout, redirect_stdout(stdout):
        assert kcontroller("plugins list --plugin no_such_plugin") == 2


@pytest.mark.parametrize("command", ["assignments", "plugins list", "plugins list --json"])
def test_lost_listing_is_an_error(command):
    with FULL.open("w") as stdout, redirect_stdout(stdout):
        assert kcontroller(command) == 6


@pytest.mark.exhaustive
@pytest.mark.parametrize("file", ["schedule", exhaustive("operations")])
def test_hunt_keeps_its_finding_if_the_rerun_cannot_write(file, monkeypatch, capsys):
    create = RunDirectory.create

    def create_with_unwritable_file(*args, **facts):
        run = create(*args, **facts)
        getattr(run, file).symlink_to(FULL if file == "schedule" else "missing/file")
        return run

    campaign = Path(__file__).parents[3] / "chaos/campaigns/mutants/KAFKA-5083.toml"
    Path("clients.toml").write_text(campaign.read_text() + '[[workload]]\nkind = "produce"\n')
    monkeypatch.setattr(RunDirectory, "create", create_with_unwritable_file)
    assert kcontroller("hunt clients.toml --mutant KAFKA-5083") == 1
    output = capsys.readouterr()
    assert "violated, but no run directory was saved" in output.out
    assert "cannot write" in output.err


@pytest.mark.exhaustive
@pytest.mark.parametrize(("campaign", "status"), [(BUG, 1), exhaustive("builtin:smoke", 6)])
def test_unwritten_comparison_replaces_only_success(campaign, status, capsys):
    Path("comparison.json.part").symlink_to(FULL)
    assert kcontroller(f"compare {campaign} {VARIANT} --out .") == status
    assert "cannot write comparison.json" in capsys.readouterr().err


@pytest.mark.parametrize(("options", "status"), [("--mutant KAFKA-1188", 1), ("", 6)])
def test_unfinished_conform_keeps_only_a_difference(options, status, monkeypatch, capsys):
    check = checking.check_recording
    directories = iter([Path("out"), FULL / "out"])

    def check_in_next_directory(recording, controller, _):
        return check(recording, controller, next(directories))

    monkeypatch.setattr(conform_command, "check_recording", check_in_next_directory)
    assert kcontroller(f"conform 1003 1009 {options}") == status
    assert "cannot be written" in capsys.readouterr().err


@pytest.mark.exhaustive
def test_shrink_writes_its_files_without_a_run_directory(capsys):
    assert kcontroller(f"campaign run {BUG} --backend sim --seeds 1") == 1
    (run,) = Path("runs").glob("*/*")
    capsys.readouterr()
    assert kcontroller(f"shrink {run} --out {FULL} --json") == 0
    output = capsys.readouterr()
    document = json.loads(output.out)
    assert "kill" in Path(document["written"]).read_text()
    assert Path(document["test"]).exists()
    assert "cannot create a run directory" in output.err
