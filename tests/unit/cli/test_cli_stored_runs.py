"""For a damaged run directory, `replay` and `shrink` name the file and the problem, and run nothing."""

import json
import os
import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.search import RunSpec, StoredRun
from kcontroller_chaos.search.describe import run_command
from kcontroller_chaos.search.variables import environment
from pytest_kcontroller.cli import main
from pytest_kcontroller.cluster.hosts.docker import BASE_VARIABLE
from pytest_kcontroller.cluster.hosts.docker.image import BASE, base
from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE
from pytest_kcontroller.infra.kafka.inspection import digest
from pytest_kcontroller.infra.kafka.sources import parse_source

QUIET = """
[campaign]
name = "quiet"
duration_s = 1
seeds = "1"

[cluster]
nodes = 1

[[topics]]
name = "t"

[[faults]]
kind = "pause"
duration_s = 0.1
at_s = 0.5

[thresholds]
operations_ok = 0
"""


@pytest.fixture(scope="module")
def stored(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of a simulated run that held."""
    folder = tmp_path_factory.mktemp("stored")
    (folder / "quiet.toml").write_text(QUIET)
    assert main(["campaign", "run", str(folder / "quiet.toml"), "--backend", "sim", "--out", str(folder / "runs")]) == 0
    (found,) = (folder / "runs").glob("quiet/*")
    return found


@pytest.fixture
def run(stored: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A copy of that run, alone in the working directory."""
    shutil.copytree(stored, tmp_path / "run")
    monkeypatch.chdir(tmp_path)
    return Path("run")


def change(file: Path, **values: Any) -> None:
    file.write_text(json.dumps({**json.loads(file.read_text()), **values}))


def rejected(capsys: pytest.CaptureFixture[str], command: str = "replay") -> str:
    """Asserts that the command rejects the run, and returns the error message."""
    capsys.readouterr()
    assert main([command, "run"]) == 2
    assert [path.name for path in Path().iterdir()] == ["run"], "nothing is run or written"
    output = capsys.readouterr()
    assert output.out == ""
    return output.err.removeprefix("kcontroller: ")


ENTRY = {"seed": 1, "id": "f", "what": "fault", "kind": "pause", "stream": "s", "mode": None, "parameters": {}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("null", "is not a JSON object\n  -> each line is an action; restore it"),
        ("{", "is not valid JSON: "),
        ("{}", "invalid action: `seed` is null\n  -> expected 0 to "),
        ({"seed": -1}, "invalid action: `seed` is -1\n"),
        ({"kind": ...}, "invalid action: `kind` is missing\n  -> correct the line"),
        ({"durtion_us": 5}, "invalid action: `durtion_us` is an unknown key\n  -> did you mean `duration_us`?\n"),
        ({"at_us": "soon"}, 'invalid action: `at_us` must be an integer or null, not "soon"\n'),
        ({"until": "held"}, 'invalid action: unknown trigger "held" in `until`\n'),
        ({"when": "write:x"}, 'invalid action: unknown trigger "write:x" in `when`\n'),
        ({"what": "wish"}, 'invalid action: `what` must be "fault" or "admin", not "wish"\n'),
        ({"kind": "puase"}, "invalid action: unknown fault 'puase'\n"),
    ],
)
def test_reports_invalid_schedule_line(
    run: Path, capsys: pytest.CaptureFixture[str], line: str | dict[str, Any], message: str
) -> None:
    if isinstance(line, dict):
        line = json.dumps({name: value for name, value in {**ENTRY, **line}.items() if value is not ...})
    (run / "schedule.jsonl").write_text(f"{json.dumps(ENTRY)}\n{line}\n")
    assert rejected(capsys).startswith(f"run/schedule.jsonl:2: {message}")


@pytest.mark.parametrize("command", ["replay", "shrink"])
def test_reports_empty_or_missing_schedule(run: Path, capsys: pytest.CaptureFixture[str], command: str) -> None:
    instead = "  -> restore it, or run the campaign file: kcontroller replay FILE --seed N\n"
    (run / "schedule.jsonl").write_text("")
    output = rejected(capsys, command)
    assert output == f"run/schedule.jsonl: is empty, but the run had 1 actions\n{instead}"
    (run / "schedule.jsonl").unlink()
    assert rejected(capsys, command) == f"run/schedule.jsonl: cannot be read (No such file or directory)\n{instead}"


@pytest.mark.slow
def test_errors_name_run_json_instead_of_flags(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for changed, message in [
        ({"mutant": "KAFKA-0"}, "run/run.json: `mutant`: unknown mutant 'KAFKA-0'"),
        ({"noop_fault": "kill"}, "run/run.json: `noop_fault`: "),
        ({"selectors": {"offline": "oflfine"}}, "run/run.json: selectors.offline: unknown leader selector"),
        ({"assignment": "stripped"}, "run/run.json: `assignment`: unknown assignment strategy 'stripped'"),
        (
            {"zookeeper_image": "zookeeper:3.9"},
            "run/run.json: `zookeeper_image`: the simulator cannot run ZooKeeper in a container\n",
        ),
        ({"backend": "real"}, "run/run.json: `backend`: unknown backend 'real'\n"),
        ({"seed": -1}, "run/run.json: `seed` must be an integer from 0 to 9223372036854775807, not -1\n"),
        ({"mutant": []}, "run/run.json: `mutant` must be a string or null, not []\n"),
        ({"assignment": None}, "run/run.json: `assignment` must be a string or an object, not null\n"),
        ({"plugins": [3]}, "run/run.json: `plugins[0]` must be a string, not 3\n"),
    ]:
        before = (run / "run.json").read_text()
        change(run / "run.json", **changed)
        output = rejected(capsys)
        (run / "run.json").write_text(before)
        assert output.startswith(message)
        assert "--" not in output


@pytest.mark.parametrize("command", ["replay", "shrink"])
def test_reports_inaccessible_path(capsys: pytest.CaptureFixture[str], command: str) -> None:
    """A path in a folder without search permission fails the same way."""
    assert main([command, "x" * 300]) == 2
    assert "cannot be read: File name too long" in capsys.readouterr().err


@pytest.mark.parametrize("command", ["replay", "shrink"])
def test_rejects_a_run_without_its_kafka_release(run: Path, capsys: pytest.CaptureFixture[str], command: str) -> None:
    change(run / "run.json", backend="kafka", versions={})
    assert rejected(capsys, command) == "run/run.json: `versions.kafka`: is missing\n"


def test_uses_the_recorded_base_image(
    run: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A different base image can have a different Python, C library or zlib."""
    change(run / "run.json", backend="docker", versions={"node base": "one:1"})
    monkeypatch.setenv(BASE_VARIABLE, "two:2")
    assert f"`versions.node base`: the run used one:1, but ${BASE_VARIABLE} is two:2" in rejected(capsys)
    monkeypatch.delenv(BASE_VARIABLE)
    spec = StoredRun.load(run).spec
    with environment(spec.env):
        assert base() == "one:1"
    assert BASE_VARIABLE not in os.environ
    assert run_command(spec).startswith(f"{BASE_VARIABLE}=one:1 kcontroller ")
    change(run / "run.json", versions={"node base": "python:3.99-slim"})
    with environment(StoredRun.load(run).spec.env):
        assert base() == BASE, "the default follows the running Python"


def test_program_runs_in_its_recorded_directory(run: Path, tmp_path: Path) -> None:
    """The current directory can hold a different program with the same name."""
    for name in ("then", "run"):
        (tmp_path / name).mkdir(exist_ok=True)
        (tmp_path / name / "serve.py").write_text("")
    system = '[system]\ncommand = "{python} serve.py {zk}"\ndirectory = "run"\n'
    text = QUIET.replace('[[topics]]\nname = "t"\n', system).replace(
        'kind = "pause"', 'kind = "pause"\ntarget = "random"'
    )
    (run / "campaign.toml").write_text(text)
    change(run / "run.json", backend="process", versions={"toxiproxy": "embedded"})

    def working_directory() -> Path:
        program = StoredRun.load(run).spec.load_campaign().program
        assert program is not None
        return program.cwd

    assert working_directory() == run.absolute(), "older runs did not record it"
    change(run / "run.json", system={"directory": str(tmp_path / "then")})
    assert working_directory() == tmp_path / "then"
    assert StoredRun.load(run).spec.assignment is None, "only built-in nodes have one"
    change(run / "run.json", system={"directory": str(tmp_path / "gone")})
    assert working_directory() == run.absolute(), "the run comes from another machine"
    (warning,) = StoredRun.load(run).warnings
    assert warning.startswith(f"run/run.json: the program ran in {tmp_path / 'gone'}, which does not exist here\n")


@pytest.mark.parametrize("now", ["", "2.0.1", "3.9.1"])
def test_uses_the_recorded_kafka_release(run: Path, now: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(RELEASE_VARIABLE, now)
    change(run / "run.json", backend="kafka", versions={"kafka": "2.0.1"})
    spec = replace(StoredRun.load(run).spec, file="f.toml")
    assert spec.kafka_release == "2.0.1" and not spec.env
    command = "kcontroller campaign run f.toml --seeds 1,2"
    assert run_command(spec, [1, 2]) == f"{command} --backend kafka --assignment striped --kafka-release 2.0.1"
    assert run_command(RunSpec(campaign="", file="f.toml"), [1, 2]) == command, "other backends ignore the release"


@pytest.mark.parametrize("command", ["replay", "shrink"])
def test_shows_the_recorded_command_first(run: Path, capsys: pytest.CaptureFixture[str], command: str) -> None:
    change(run / "run.json", backend="kafka", versions={"kafka": "command:/no/broker -v"})
    assert main([command, str(run)]) == 2
    assert capsys.readouterr().err.startswith("run/run.json: the nodes run 'command:/no/broker -v'\n")


def test_windows_line_endings_are_no_change(run: Path, stored: Path) -> None:
    for file in (run / "campaign.toml", *run.rglob("*.json*")):
        file.write_bytes(file.read_bytes().replace(b"\n", b"\r\n"))
    converted = StoredRun.load(run)
    assert converted.warnings == ()
    assert converted.spec.load_campaign().sha256 == StoredRun.load(stored).spec.load_campaign().sha256


def test_warns_if_the_jars_have_changed(run: Path, tmp_path: Path) -> None:
    source, jar = f"jars:{tmp_path}", tmp_path / "kafka_2.13-3.9.1-SNAPSHOT.jar"
    jar.write_text("then")
    change(run / "run.json", backend="kafka", versions={"kafka": source, "kafka_digest": digest(parse_source(source))})
    stored = StoredRun.load(run)
    assert stored.spec.kafka_release == source and stored.warnings == (f"run/run.json: the nodes run {source!r}",)
    jar.write_text("now")
    assert f"{source} has changed since the run" in StoredRun.load(run).warnings[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("verdicts", "message"),
    [
        ("{}", "unsupported schema null\n"),
        ('{"schema": 0, "overall": "violated", "invariants": []}', "unsupported schema 0\n"),
        ('{"schema": 1, "overall": "violated"}', "does not contain a valid verdict\n"),
        ('{"schema": 1, "overall": "violated", "invariants": [{}]}', "does not contain a valid verdict\n"),
        ('{"schema": 1, "overall": "violated", "invariants": []}', "does not contain a valid verdict\n"),
        ('{"schema": 1, "overall": "fine", "invariants": []}', "does not contain a valid verdict\n"),
        ("", "cannot be read: it is not valid JSON: Expecting value: line 1 column 1 (char 0)\n"),
    ],
)
@pytest.mark.parametrize("command", ["replay", "shrink"])
def test_rejects_invalid_verdicts(
    run: Path, capsys: pytest.CaptureFixture[str], command: str, verdicts: str, message: str
) -> None:
    (run / "verdicts.json").write_text(verdicts)
    hint = "  -> remove this file to replay the run without comparing verdicts\n"
    assert rejected(capsys, command) == f"run/verdicts.json: {message}{hint}"


@pytest.mark.slow
def test_run_without_verdicts_replays_but_does_not_shrink(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (run / "verdicts.json").unlink()
    change(run / "run.json", verdict="violated")
    assert rejected(capsys, "shrink") == (
        "run: this run has no verdicts.json, so its violation is unknown\n"
        "  -> replay it first, and shrink the new run: kcontroller replay run\n"
    )
    assert main(["replay", "run"]) == 0
    output = capsys.readouterr()
    assert "run: no verdicts.json, so the replay is not compared with the original\n" in output.err
    assert "reproduced" not in output.out and "differs" not in output.out
    assert main(["replay", "run", "--json"]) == 0
    value = json.loads(capsys.readouterr().out)
    assert (value["original"], value["came_back"], value["differences"]) == (None, None, [])
