"""`kcontroller pack` and the shard summary format, without Spark."""

import gzip
import json
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.history import shard_summary
from kcontroller_chaos.history.shard_summary import SUFFIX, SummaryWriter, read_summary
from kcontroller_reports.inputs.pack import pack
from kcontroller_reports.inputs.scan import find_runs
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from tests.tools.run_inputs import FORMAT_1, STORED, stored_run
from tests.tools.summaries import RUN, summary_of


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


def run_with_outage(folder: Path, outage_us: object, *, faults: int = 1, held: bool = True) -> Path:
    file = stored_run(folder, held=held) / "verdicts.json"
    verdicts = json.loads(file.read_text())
    verdicts["outages"] = {"longest": [{"outage_us": 0}, {"outage_us": outage_us}]}
    verdicts["parts"]["injected"]["count"] = faults
    file.write_text(json.dumps(verdicts))
    return folder


def test_the_example_has_the_longest_outage_and_counts_once(tmp_path: Path) -> None:
    runs, out = tmp_path / "runs", tmp_path / "out"
    run_with_outage(runs / "c/brief", 1, faults=9)
    run_with_outage(runs / "c/damaged", "long")
    run_with_outage(runs / "c/few-faults", 5)
    example = run_with_outage(runs / "c/long", 5, faults=2)
    (run_with_outage(runs / "c/no-timeline", 8) / "timeline.json").unlink()
    run_with_outage(runs / "c/violated", 9, held=False)
    assert main(["pack", str(runs), "-o", str(out), "--keep-example"]) == 0
    assert sorted(path.name for path in out.glob("c/*")) == ["long", "violated"]
    assert files(out / "c/long") == files(example)
    (summary,) = out.glob(f"*{SUFFIX}")
    assert [line.run["run"] for line in read_summary(summary)] == ["brief", "damaged", "few-faults", "no-timeline"]
    assert pack([summary], tmp_path / "again", keep_example=True).copied == 0


def test_the_example_is_of_a_users_campaign_if_there_is_one(tmp_path: Path) -> None:
    run_with_outage(tmp_path / "runs/c/own", 1)
    file = run_with_outage(tmp_path / "runs/c/builtin", 9) / "run.json"
    run = json.loads(file.read_text())
    run["campaign"]["file"] = "builtin:explore"
    file.write_text(json.dumps(run))
    pack([tmp_path / "runs"], tmp_path / "out", keep_example=True)
    assert [path.name for path in tmp_path.glob("out/c/*")] == ["own"]

    own = replace(RUN, location="own", longest_outage_us=1)
    builtin = replace(own, campaign_file="builtin:smoke", longest_outage_us=9)
    assert summary_of([builtin, own]).plotted == (own,)


@pytest.mark.parametrize(("others", "plotted"), [(None, "z"), ("directory", "abcdz")])
def test_the_report_plots_the_example_of_any_campaign(others: str | None, plotted: str) -> None:
    runs = [replace(RUN, campaign=name, location=others, longest_outage_us=1) for name in "abcdefz"]
    example = replace(RUN, campaign="z", location="kept", longest_outage_us=5)
    packed = replace(RUN, campaign="z", longest_outage_us=9)
    shown = summary_of([*runs, example, packed]).plotted
    assert [run.campaign for run in shown] == list(plotted)
    assert shown[-1] == example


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
        (gzip.compress(b" " * 2**20, mtime=0) * 4096, ":1: this line is larger than 16 MiB, and is not a packed run"),
    ],
    ids=["empty", "truncated", "line", "newer", "oversized"],
)
def test_damaged_summary_leaves_no_output(tmp_path: Path, content: bytes, what: str) -> None:
    (file := tmp_path / f"a{SUFFIX}").write_bytes(content)
    with pytest.raises(UsageError, match=what):
        pack([file], tmp_path / "out")
    assert list(tmp_path.iterdir()) == [file]


def long_summary(directory: Path, mib: int) -> Path:
    """Returns a summary of two runs. The first has a note of this size."""
    start = gzip.compress(b'{"format":1,"directory":"c/long","run":{},"verdicts":{"notes":["')
    end = gzip.compress(b'"]}}\n' + FORMAT_1.encode())
    file = directory / f"a{SUFFIX}"
    file.write_bytes(start + gzip.compress(b"x" * 2**20) * mib + end)
    return file


@pytest.mark.slow
def test_a_long_line_opens_whole(tmp_path: Path) -> None:
    long, _ = read_summary(long_summary(tmp_path, 65))
    assert len(long.verdicts["notes"][0]) == 65 * 2**20


def test_rejects_a_line_over_the_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shard_summary, "MAX_LINE_BYTES", 2**20)
    with pytest.raises(UsageError, match=":1: this line is larger than the limit of 1 MiB"):
        pack([long_summary(tmp_path, 1)], tmp_path / "out")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs a limit on memory")
def test_rejects_a_line_that_does_not_fit_into_memory(tmp_path: Path) -> None:
    file = long_summary(tmp_path, 1024)
    program = "from pytest_kcontroller.cli import main; raise SystemExit(main())"
    limited = ["sh", "-c", 'ulimit -d 250000 && exec "$@"', "sh"]
    command = [sys.executable, "-c", program, "pack", str(file), "-o", str(tmp_path / "out")]
    result = subprocess.run([*limited, *command], capture_output=True, text=True, check=False)
    assert "too large for the available memory" in result.stderr
    assert "Traceback" not in result.stderr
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
