"""Run rows are the same whether the driver, the executors or Spark's file sources read the runs."""

import gzip
import shutil
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.history.shard_summary import SUFFIX
from kcontroller_reports import schemas
from kcontroller_reports.columns import verdict
from kcontroller_reports.inputs import scan
from kcontroller_reports.inputs.pack import pack
from kcontroller_reports.inputs.read import Sources, find_sources, read_rows, reading_errors
from kcontroller_reports.inputs.remote import find_remote
from kcontroller_reports.inputs.walk import HIDDEN_NAME
from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller.errors import UsageError
from tests.tools.run_inputs import FORMAT_1, STORED, stored_run
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    root = tmp_path_factory.mktemp("inputs") / "a b+[c]%41"
    stored_run(root / "c/held")
    stored_run(root / "c/violated", held=False)
    (stored_run(root / "c/killed") / "verdicts.json").unlink()
    (stored_run(root / "c/damaged") / "run.json").write_text("{")
    (stored_run(root / "c/no-run") / "run.json").unlink()
    with (stored_run(root / "c/cut") / "history/engine.jsonl").open("a") as history:
        history.write('{"wri')
    shutil.copytree(STORED / "schema-1-release-0.1.0", root / "old/legacy")
    (root / f"sample{SUFFIX}").write_bytes(gzip.compress(FORMAT_1.encode()))
    (root / "comparison.json").write_text("{}")
    return root


def rows_of(sources: Sources, **options: Any) -> dict[str, dict[str, Any]]:
    with reading_errors():
        rows = read_rows(sources.spark, sources, **options)
        assert rows.schema.simpleString() == schemas.RUN_ROWS.simpleString()
        collected = rows.withColumn("verdict", verdict()).collect()
    by_name = {row["directory"].rpartition("/")[2]: row.asDict() for row in collected}
    assert len(by_name) == len(collected)
    return by_name


def at_url(spark: Any, folder: Path) -> Sources:
    """Reads a local folder as a report reads a URL. Only the file system differs."""
    return Sources(spark, (find_remote(spark, Location.of(folder)),))


@pytest.fixture(scope="module")
def expected(spark: Any, runs: Path) -> dict[str, dict[str, Any]]:
    return rows_of(find_sources(spark, [runs]))


def test_driver_reads_a_few_runs(runs: Path, expected: dict[str, dict[str, Any]]) -> None:
    assert {name: row["verdict"] for name, row in expected.items()} == {
        **dict.fromkeys(("held", "cut", "damaged", "20270105T031702-seed-7"), "held"),
        **dict.fromkeys(("violated", "legacy"), "violated"),
        "killed": "unknown",
    }
    assert expected["damaged"]["damage"] == "run.json is damaged"
    assert expected["cut"]["remarks"][0].startswith(f"{runs}/c/cut/history/engine.jsonl:")
    packed = expected["20270105T031702-seed-7"]
    assert (packed["campaign"], packed["seed"], packed["location"], packed["damage"]) == ("smoke", 7, None, None)
    assert packed["directory"] == f"{runs}/sample{SUFFIX}#smoke/20270105T031702-seed-7"


@pytest.mark.exhaustive
def test_executors_find_and_read_the_same(spark: Any, runs: Path, expected: Any, monkeypatch: Any) -> None:
    given = [runs, runs / "old"]
    few = find_sources(spark, given)
    monkeypatch.setattr(scan, "DRIVER_LIMIT", 2)
    many = find_sources(spark, given)
    assert (many.directories, many.summaries, many.remarks) == (6, few.summaries, few.remarks)
    assert len(many.remarks) == 3
    assert rows_of(many) == expected
    for sources in (few, many):
        assert list(rows_of(sources, skip=sources.ids.where("source not like '%/c/held %'"))) == ["held"]


@pytest.mark.parametrize("name", ["_a", exhaustive("2027-01-05T12:00")])
def test_a_summary_that_spark_cannot_read_is_an_error(spark: Any, tmp_path: Path, name: str) -> None:
    (tmp_path / f"{name}{SUFFIX}").write_bytes(gzip.compress(FORMAT_1.encode()))
    with pytest.raises(UsageError, match=f"{name}{SUFFIX}: Spark cannot read"):
        find_sources(spark, [tmp_path])


@pytest.mark.exhaustive
def test_at_a_url_only_a_dot_hides_a_summary(spark: Any, tmp_path: Path) -> None:
    stored_run(tmp_path / "held")
    (tmp_path / f"._a{SUFFIX}").touch()
    assert [remark.rpartition(": ")[2] for remark in at_url(spark, tmp_path).remarks] == [HIDDEN_NAME]
    (file := tmp_path / f"_a{SUFFIX}").touch()
    for given in (tmp_path, file):
        with pytest.raises(UsageError, match=f"/_a{SUFFIX}: Spark cannot read"):
            at_url(spark, given)


@pytest.mark.exhaustive
def test_file_sources_read_the_same(spark: Any, runs: Path, expected: Any) -> None:
    sources = at_url(spark, runs)
    assert [remark.rpartition("/")[2].partition(":")[0] for remark in sources.remarks] == ["no-run", "comparison.json"]
    rows = rows_of(sources)
    assert rows.keys() == expected.keys()
    legacy = rows.pop("legacy")
    assert legacy["verdict"] == "unknown"
    assert "kcontroller pack" in legacy["damage"]
    for name, row in rows.items():
        same = ("campaign", "run", "setup", "verdict", "damage", *(() if name == "damaged" else ("info", "result")))
        assert {key: row[key] for key in same} == {key: expected[name][key] for key in same}
    assert list(rows_of(sources, skip=sources.ids.where("source not like '%/c/held %'"))) == ["held"]


def test_packed_runs_give_the_same_rows(spark: Any, runs: Path, expected: Any, tmp_path: Path) -> None:
    pack([runs], tmp_path / "out")
    same = ("campaign", "run", "setup", "verdict", "damage", "info", "result")
    rows = rows_of(find_sources(spark, [tmp_path / "out"]))
    assert {name: [row[key] for key in same] for name, row in rows.items()} == {
        name: [row[key] for key in same] for name, row in expected.items()
    }


def test_source_changes_when_the_run_ends(spark: Any, tmp_path: Path) -> None:
    run = stored_run(tmp_path / "c/run")
    (run / "verdicts.json").rename(run / "verdicts.part")
    running = find_sources(spark, [tmp_path]).ids
    (run / "verdicts.part").rename(run / "verdicts.json")
    sources = find_sources(spark, [tmp_path])
    assert rows_of(sources, skip=running)["run"]["verdict"] == "held"
    assert rows_of(sources, skip=sources.ids) == {}


def test_bad_line_counts_as_unknown(spark: Any, tmp_path: Path) -> None:
    mistyped = FORMAT_1.replace("seed-7", "seed-8").replace('"ended":true', '"ended":[]')
    (tmp_path / f"a{SUFFIX}").write_bytes(gzip.compress(f"{FORMAT_1[:90]}\n{{}}\n{mistyped}{FORMAT_1}".encode()))
    rows = rows_of(find_sources(spark, [tmp_path])).values()
    bad = ("unknown", "this line of the shard summary is damaged")
    assert sorted((row["verdict"], row["damage"]) for row in rows) == [("held", None), bad, bad, bad]


WHOLE = gzip.compress(FORMAT_1.encode() * 50, mtime=0)


@pytest.mark.parametrize(
    ("content", "what"),
    [
        *((part, "truncated, corrupt") for part in (b"", WHOLE[:5], WHOLE[:-30], WHOLE[:-4], WHOLE[:-8] + bytes(8))),
        (FORMAT_1.encode(), "truncated, corrupt"),
        (
            gzip.compress(b'{"format":2,"run":[]}\n', mtime=0),
            "has format 2, but this version reads only up to format 1",
        ),
    ],
    ids=["empty", "header", "middle", "trailer", "checksum", "plain", "newer"],
)
def test_unusable_summary_is_an_error(spark: Any, tmp_path: Path, content: bytes, what: str) -> None:
    (file := tmp_path / f"a b{SUFFIX}").write_bytes(content)
    with pytest.raises(UsageError, match=what) as raised:
        rows_of(find_sources(spark, [tmp_path]))
    assert raised.value.where == str(file)


@pytest.mark.exhaustive
def test_only_the_empty_one_of_several_summaries_at_a_url_is_an_error(spark: Any, tmp_path: Path) -> None:
    for seed in (7, 8):
        row = FORMAT_1.replace("seed-7", f"seed-{seed}")
        (tmp_path / f"shard {seed}{SUFFIX}").write_bytes(gzip.compress(row.encode()))
    assert len(rows_of(at_url(spark, tmp_path))) == 2
    (empty := tmp_path / f"a{SUFFIX}").touch()
    with pytest.raises(UsageError, match="truncated") as raised:
        at_url(spark, tmp_path)
    assert raised.value.where == empty.as_uri()
