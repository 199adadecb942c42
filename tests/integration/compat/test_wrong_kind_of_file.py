"""A command that gets one of the product's own files of the wrong kind names the file and what to run."""

import shutil
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from tests.tools.stored_runs import CURRENT, DATA

pytestmark = pytest.mark.simulated

STORE = DATA.parent / "stored_stores" / "format-1"
CAMPAIGN = """
topics = [{ name = "orders", replication_factor = 2 }]
workload = [{ kind = "produce", topic = "orders" }]
faults = [{ kind = "pause", at_s = 0.3 }]
[campaign]
name = "small"
duration_s = 1
"""
KINDS = {
    "packed/*.runs.jsonl.gz": ("a shard summary", "kcontroller report packed/"),
    "runs/small/*/run.json": ("the description of a run", "kcontroller replay runs/small/"),
    "runs/small/*/verdicts.json": ("the verdicts of a run", "kcontroller replay runs/small/"),
    "runs/small/*/schedule.jsonl": ("the schedule of a run", "kcontroller replay runs/small/"),
    "runs/small/*/operations.jsonl": ("the client operations of a run", "kcontroller replay runs/small/"),
    "runs/small/*/history/engine.jsonl": ("a history file", "kcontroller replay runs/small/"),
    "timeline-copy": ("the timeline of a run", "pass the run directory"),
    "store/*/rows/*/*/*.parquet": ("a Parquet table", "kcontroller report --store store"),
    "report/report.html": ("a part of a report", "open report/report.html"),
    "report/report.md": ("a part of a report", "open report/report.html"),
    "00000000000000000000.log": ("the record log of a partition", "only a node reads it"),
    "runs.tar.gz": ("a gzip archive", "unpack it"),
    "runs.tar": ("a tar archive", "unpack it"),
    "runs.zip": ("a zip archive", "unpack it"),
    "program": ("a binary file", "check the path"),
}
COMMANDS = [
    "replay",
    "shrink",
    "hunt",
    "campaign run",
    "campaign plan",
    "compare --b assignment=striped",
    "pack -o new",
]


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("files")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        Path("small.toml").write_text(CAMPAIGN)
        assert main(["campaign", "run", "small.toml", "--backend", "sim"]) == main(["pack", "runs"]) == 0
        for archive in ("gztar", "tar", "zip"):
            shutil.make_archive("runs", archive, CURRENT)
    shutil.copytree(STORE, folder / "store")
    shutil.copy(CURRENT / "timeline.json", folder / "timeline-copy")
    (folder / "report").mkdir()
    (folder / "report/report.html").write_text("<!DOCTYPE html>\n<html></html>")
    (folder / "report/report.md").write_text("## Report\n| a |")
    (folder / "00000000000000000000.log").write_bytes(bytes(11) + b"\x45" + bytes(4) + b"\x02" + bytes(range(64)))
    (folder / "program").write_bytes(b"\x7fELF" + bytes(range(256)))
    return folder


@pytest.fixture
def error(files, monkeypatch, capsys):
    monkeypatch.chdir(files)

    def error(command, pattern, status=2):
        assert main([*command.split(), str(next(Path().glob(pattern)))]) == status
        return capsys.readouterr().err

    return error


@pytest.mark.parametrize(("pattern", "words"), KINDS.items())
def test_each_kind_of_file_is_named(error, pattern, words):
    for command in ("replay", "shrink"):
        message = error(command, pattern)
        assert f"this is {words[0]}" in message and words[1] in message


@pytest.mark.parametrize("command", [*COMMANDS, "run-selector offline"])
def test_each_command_names_the_file(error, command):
    assert "this is the description of a run" in error(command, "runs/small/*/run.json")


@pytest.mark.parametrize(
    ("command", "pattern", "words"),
    [
        ("replay", "store", "a report store"),
        ("replay", "report", "a report"),
        ("replay", "packed", "a directory of packed runs"),
        ("shrink", "runs", "a directory of runs"),
        ("shrink", "small.toml", "a campaign file"),
        ("campaign run", "runs/small/*", "a run directory"),
    ],
)
def test_directories_and_campaigns_are_named(error, command, pattern, words):
    assert f"this is {words}; expected" in error(command, pattern)


def test_a_search_for_runs_names_a_store(error):
    assert "kcontroller report --store store" in error("pack -o new", "store", status=5)


def test_a_campaign_in_a_legacy_encoding_is_still_reported_as_that(error, files):
    (files / "latin").write_bytes("# caf\xe9\n".encode("latin-1"))
    assert "is not UTF-8" in error("replay", "latin")


def test_a_mistake_in_a_users_file_inside_a_run_directory_is_still_reported(error, files):
    (next(files.glob("runs/small/*")) / "view.json").write_text("{,}")
    assert "is not valid JSON" in error("run-selector offline", "runs/small/*/view.json")
