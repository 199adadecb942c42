"""`kcontroller pack` and the shard summary format, without Spark."""

from __future__ import annotations

import gzip
import json
import shutil
from pathlib import Path

import pytest

from kcontroller_chaos.history.shard_summary import SUFFIX, SummaryWriter, read_summary
from kcontroller_reports.inputs.pack import pack
from kcontroller_reports.inputs.scan import find_runs
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from tests.tools.run_inputs import FORMAT_1, STORED, stored_run


def files(root: Path) -> dict[Path, bytes]:
    return {path.relative_to(root): path.read_bytes() for path in root.rglob("*") if path.is_file()}


def test_packs_passing_runs_and_copies_the_others(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    runs, out = tmp_path / "runs", tmp_path / "out"
    held = stored_run(runs / "c/held")
    stored_run(runs / "c/violated", held=False)
    (stored_run(runs / "c/killed") / "verdicts.json").unlink()
    with (stored_run(runs / "c/cut") / "history/engine.jsonl").open("a") as history:
        history.write('{"writer":"eng')
    before = files(runs)
    assert main(["pack", str(runs), "-o", str(out), "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["packed"], document["copied"], len(document["remarks"])) == (1, 3, 1)
    (line,) = read_summary(Path(document["summary"]))
    assert (line.directory, line.verdicts) == ("c/held", json.loads((held / "verdicts.json").read_text()))
    assert files(out / "c") == {
        path.relative_to("c"): data for path, data in before.items() if "held" not in path.parts
    }
    assert files(runs) == before


def test_packing_packed_runs_changes_nothing(tmp_path: Path) -> None:
    for shard in "ab":  # the shards use the same names
        stored_run(tmp_path / shard / "c/held")
        stored_run(tmp_path / shard / "c/violated", held=False)
    first = pack([tmp_path / "a", tmp_path / "b"], tmp_path / "once")
    assert (first.packed, first.copied) == (2, 2)
    assert [run.directory for run in read_summary(first.summary)] == ["c/held", "copy-2/c/held"]
    pack([tmp_path / "once"], tmp_path / "twice")
    assert files(tmp_path / "twice") == files(tmp_path / "once")
    assert pack([first.summary], tmp_path / "file").packed == 2


def test_upgrades_the_verdicts_of_the_oldest_release(tmp_path: Path) -> None:
    shutil.copytree(STORED / "schema-1-release-0.1.0", tmp_path / "runs/c/old")
    pack([tmp_path / "runs"], tmp_path / "out")
    assert json.loads((tmp_path / "out/c/old/verdicts.json").read_text())["unexpected"] == "violated"
    assert find_runs([tmp_path / "out"]).remarks == ()


@pytest.mark.parametrize(
    ("content", "what"),
    [
        (b"", "truncated, corrupt"),
        (gzip.compress(FORMAT_1.encode(), mtime=0)[:-9], "truncated, corrupt"),
        (gzip.compress(FORMAT_1.encode() + b"[]\n", mtime=0), ":2: this line is not a packed run"),
        (gzip.compress(b'{"format":2}\n', mtime=0), "has format 2"),
    ],
    ids=["empty", "truncated", "line", "newer"],
)
def test_damaged_summary_leaves_no_output(tmp_path: Path, content: bytes, what: str) -> None:
    (file := tmp_path / f"a{SUFFIX}").write_bytes(content)
    with pytest.raises(UsageError, match=what):
        pack([file], tmp_path / "out")
    assert list(tmp_path.iterdir()) == [file]


@pytest.mark.parametrize(("out", "what"), [("runs/out", "inside the input"), (".", "not an empty directory")])
def test_rejects_output(tmp_path: Path, out: str, what: str) -> None:
    stored_run(tmp_path / "runs/c/held")
    with pytest.raises(UsageError, match=what):
        pack([tmp_path / "runs"], tmp_path / out)


def test_nothing_to_pack(tmp_path: Path) -> None:
    (tmp_path / "runs").mkdir()
    assert main(["pack", str(tmp_path / "runs"), "-o", str(tmp_path / "out")]) == 5
    assert not (tmp_path / "out").exists()


def test_format_1_is_pinned_and_documented(tmp_path: Path) -> None:
    line = json.loads(FORMAT_1)
    with SummaryWriter(tmp_path / f"a{SUFFIX}") as summary:
        summary.add(line["directory"], line["run"], line["verdicts"])
    assert gzip.decompress(summary.path.read_bytes()).decode() == FORMAT_1
    assert FORMAT_1 in (Path(__file__).parents[3] / "docs/4-internals/formats.md").read_text()


def test_interrupted_writer_keeps_its_runs(tmp_path: Path) -> None:
    with pytest.raises(KeyboardInterrupt), SummaryWriter(tmp_path / f"a{SUFFIX}") as summary:
        summary.add("c/r", {}, {})
        raise KeyboardInterrupt
    assert [run.directory for run in read_summary(summary.path)] == ["c/r"]
