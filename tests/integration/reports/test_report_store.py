"""The report store on real Spark: adding runs, duplicates, kills, concurrent writers and damage."""

import json
import os
import re
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from importlib import resources
from pathlib import Path
from typing import Any

import jsonschema
import pytest
from pyspark.sql import DataFrame, SparkSession

from kcontroller_chaos.history.former import INVARIANTS, current_text
from kcontroller_chaos.history.shard_summary import SUFFIX, SummaryWriter
from kcontroller_reports.aggregates.failures import LIMITS_BY_NAME
from kcontroller_reports.inputs.read import find_sources, read_rows
from kcontroller_reports.report import write_report
from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.store import Merged, Store, merge
from kcontroller_reports.store.layout import ABANDONED_AFTER, Layout, new_write_id
from kcontroller_reports.store.rows import STORED_ROWS
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from tests.tools import store_writers, stored_runs, stored_stores
from tests.tools.histories.service_runs import Service
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow

RUN = json.loads((stored_runs.CURRENT / "run.json").read_text())
VERDICTS = json.loads((stored_runs.CURRENT / "verdicts.json").read_text())
ODD_NAMES = ("..", "a/b", "a_b", "100% a=b:*?[é]\n", "x" * 400, "x" * 401, "007", "")


def run_json(seed: int, campaign: str = "smoke", day: int = 1) -> dict[str, Any]:
    times = {"started": f"2026-01-{day:02}T01:00:00.000Z", "ended": f"2026-01-{day:02}T01:00:01.000Z"}
    return {**RUN, "run": f"seed-{seed}", "seed": seed, "campaign": {**RUN["campaign"], "name": campaign}, **times}


def run_directory(top: Path, seed: int, day: int = 1) -> Path:
    run = Path(shutil.copytree(stored_runs.CURRENT, top / "smoke" / f"seed-{seed}"))
    (run / "run.json").write_text(json.dumps(run_json(seed, day=day)))
    return run


def shard(file: Path, *runs: dict[str, Any]) -> Path:
    with SummaryWriter(file) as writer:
        for run in runs:
            writer.add(run["run"], run, VERDICTS)
    return file


def call(spark: SparkSession, store: Path, *inputs: Path, everything: bool = False) -> Merged:
    sources = find_sources(spark, [Location.of(path) for path in inputs]) if inputs else None
    return merge(Store.open(spark, Location.of(store), create=bool(inputs)), sources, everything=everything)


def seeds(rows: DataFrame) -> list[int]:
    return sorted(row["seed"] for row in rows.select("seed").collect())


def files(top: Path) -> list[str]:
    return sorted(str(path.relative_to(top)) for path in top.rglob("*") if path.is_file())


def writers(*arguments: object) -> None:
    subprocess.run([sys.executable, store_writers.__file__, *map(str, arguments)], check=True, timeout=scaled(60))


@pytest.fixture
def sample(tmp_path: Path) -> Path:
    return Path(shutil.copytree(stored_stores.CURRENT, tmp_path / "store"))


def test_later_calls_read_only_new_sources_and_equal_a_rebuild(spark: SparkSession, tmp_path: Path) -> None:
    store, runs = tmp_path / "a [st*re] 100%", tmp_path / "runs"
    first = run_directory(runs, 1)
    shard(runs / "1.runs.jsonl.gz", *(run_json(10 + n, name) for n, name in enumerate(ODD_NAMES)))
    assert call(spark, store, runs).added == 1 + len(ODD_NAMES)
    assert len(list(store.glob("*/rows/campaign=*/day=2026-01-01/*.parquet"))) == 1 + len(ODD_NAMES)
    run_directory(runs, 2, day=2)
    rebuilt = read_rows(spark, find_sources(spark, [Location.of(runs)])).orderBy("seed").collect()

    # With the same size and time, the change is noticed only if the file is read.
    verdicts = first / "verdicts.json"
    status = verdicts.stat()
    verdicts.write_bytes(b"?" * status.st_size)
    os.utime(verdicts, ns=(status.st_atime_ns, status.st_mtime_ns))
    second = call(spark, store, runs)
    assert (second.added, second.stored) == (1, len(rebuilt))
    assert second.scope.orderBy("seed").collect() == rebuilt
    assert second.all.drop("verdict", "cause_key").orderBy("seed").collect() == rebuilt

    before = files(store)
    again = call(spark, store, first)
    assert (again.added, seeds(again.scope), files(store)) == (0, [1], before)


@pytest.mark.exhaustive
def test_a_shard_uploaded_again_counts_once(spark: SparkSession, tmp_path: Path) -> None:
    store = tmp_path / "store"
    original = shard(tmp_path / "b.runs.jsonl.gz", run_json(1), run_json(2))
    call(spark, store, original)
    os.utime(original, (1, 1))
    copy = Path(shutil.copy(original, tmp_path / "a.runs.jsonl.gz"))
    merged = call(spark, store, original, copy, everything=True)
    assert (merged.added, merged.stored, seeds(merged.all)) == (0, 2, [1, 2])
    assert seeds(merged.scope) == [1, 1, 2, 2]  # one row for each path, as in a report on both files

    # The past costs little only if its wide columns stay on disk.
    plan = merged.all.select("info.commit", "result.overall")._jdf.queryExecution().executedPlan().toString()
    schemas = re.findall(r"ReadSchema: (.*)", plan)
    assert schemas
    assert not [schema for schema in schemas if re.search("info:struct<schema|result:struct<schema", schema)]


@pytest.mark.exhaustive
def test_a_run_that_has_finished_or_was_repaired_replaces_its_older_row(spark: SparkSession, tmp_path: Path) -> None:
    store, runs = tmp_path / "store", tmp_path / "runs"
    (run_directory(runs, 1) / "verdicts.json").unlink()
    (run_directory(runs, 2) / "run.json").write_text("{")
    (run_directory(runs, 3) / "run.json").write_text(json.dumps({**run_json(3), "schema": 999}))
    assert call(spark, store, runs).all.where("damage is not null").count() == 3
    assert Store.open(spark, Location.of(store)).sources().count() == 2  # an upgrade could read the third
    shutil.rmtree(runs)
    for seed in (1, 2, 3):
        run_directory(runs, seed)
    merged = call(spark, store, runs, everything=True)
    assert merged.stored == 3
    assert sorted(map(tuple, merged.scope.select("seed", "damage").collect())) == [(1, None), (2, None), (3, None)]


@pytest.mark.exhaustive
def test_a_kill_at_each_step_adds_all_runs_or_none(
    spark: SparkSession, tmp_path: Path, sample: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    runs = shard(tmp_path / "1.runs.jsonl.gz", run_json(101), run_json(102, day=2))
    long_ago = new_write_id(ABANDONED_AFTER)
    with (
        monkeypatch.context() as patch
    ):  # stop after Spark's part, so that other processes can take the remaining steps
        patch.setattr("kcontroller_reports.store.rows.new_write_id", lambda: long_ago)
        patch.setattr(Layout, "commit", lambda *_: [])
        call(spark, sample, runs)
    writers("kill", sample, long_ago, tmp_path / "killed")

    states: dict[tuple[int, int], Path] = {}
    for store in sorted((tmp_path / "killed").iterdir()):
        committed = Layout.open(Location.of(store), create=False).committed_files()
        states.setdefault((len(list(store.glob("*/rows/*/*/*"))), len(committed)), store)
        cleaned = Layout.open(Location.of(shutil.copytree(store, tmp_path / "cleaned" / store.name)), create=False)
        cleaned.discard_abandoned()
        assert [file for file in files(Path(cleaned.root.text)) if "commits/" not in file] == sorted(committed)
    assert list(states) == [(1, 1), (2, 1), (3, 1), (3, 3)]

    for state, added in (((2, 1), 2), ((3, 3), 0)):
        merged = call(spark, states[state], runs)
        assert (merged.added, merged.stored, seeds(merged.scope)) == (added, 3, [101, 102])
    assert not list(states[2, 1].rglob(f"{long_ago}*"))


@pytest.mark.exhaustive
def test_two_sessions_create_a_store_and_add_overlapping_runs(spark: SparkSession, tmp_path: Path) -> None:
    store, both = tmp_path / "store", shard(tmp_path / "both.runs.jsonl.gz", run_json(3))
    barrier = threading.Barrier(2, timeout=scaled(60))

    def write(seed: int) -> None:
        own = shard(tmp_path / f"{seed}.runs.jsonl.gz", run_json(seed))
        rows = read_rows(spark, find_sources(spark, [Location.of(own), Location.of(both)]))
        barrier.wait()
        Store.open(spark, Location.of(store)).add(rows)

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(write, (1, 2)))
    merged = call(spark, store, both)
    assert (merged.added, seeds(merged.scope), seeds(merged.all)) == (0, [3], [1, 2, 3])


def test_racing_processes_lose_no_commit_and_see_no_partial_one(tmp_path: Path) -> None:
    writers("race", tmp_path / "store")
    committed = Layout.open(Location.of(tmp_path / "store"), create=False).committed_files()
    assert len(set(committed)) == 2 * store_writers.WRITERS * store_writers.COMMITS


def test_a_corrupt_shard_leaves_the_store_unchanged(spark: SparkSession, tmp_path: Path, sample: Path) -> None:
    cut = shard(tmp_path / "cut.runs.jsonl.gz", run_json(1), run_json(2))
    cut.write_bytes(cut.read_bytes()[:-100])
    with pytest.raises(UsageError, match="shard summary"):
        call(spark, sample, cut)
    assert files(sample) == files(stored_stores.CURRENT)


@pytest.mark.parametrize(
    ("entry", "message"), [("notes", "not a report store"), ("kcontroller-store-v2", "has format 2")]
)
def test_another_directory_is_not_written_to(tmp_path: Path, entry: str, message: str) -> None:
    (tmp_path / entry).mkdir()
    with pytest.raises(UsageError, match=message):
        Layout.open(Location.of(tmp_path), create=True)
    assert list(tmp_path.rglob("*")) == [tmp_path / entry]


def test_a_commit_on_a_fresh_volume_is_synced_after_its_data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "lost+found").mkdir()
    (tmp_path / ".gitkeep").touch()
    layout, write_id = Layout.open(Location.of(tmp_path), create=True), new_write_id()
    (layout.staged_data(write_id) / "c=smoke/d=2026-01-01/part.parquet").write_bytes(b"rows")
    commit = Path(layout.root.text, f"commits/{write_id}.json")
    synced: set[tuple[int, bool]] = set()
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.add((os.fstat(descriptor).st_ino, commit.exists())))

    (file,) = layout.commit(write_id)

    data = Path(layout.root.text, file)
    assert {(path.stat().st_ino, False) for path in (commit, data, *data.parents[:4])} <= synced
    assert (commit.parent.stat().st_ino, True) in synced


def test_a_store_is_not_created_without_runs(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="no report store"):
        Layout.open(Location.of(tmp_path / "typo"), create=False)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("problem", ["missing", "corrupt"])
@pytest.mark.parametrize("suffix", ["json", "parquet"])
def test_a_damaged_file_is_named_and_its_write_can_be_dropped(
    spark: SparkSession, sample: Path, suffix: str, problem: str
) -> None:
    (file,) = sample.rglob(f"*.{suffix}")
    if problem == "missing":
        file.unlink()
    else:
        file.write_bytes(file.read_bytes()[:-20])
    with pytest.raises(UsageError, match=f"store is {problem}") as raised:
        call(spark, sample)
    assert raised.value.where == str(file)
    for path in list(sample.rglob(str(raised.value.hint).split()[-1])):
        path.unlink()
    assert Store.open(spark, Location.of(sample)).is_empty


@pytest.mark.parametrize("store", stored_stores.SAMPLES, ids=lambda path: path.name)
def test_a_store_of_every_format_opens(spark: SparkSession, store: Path) -> None:
    merged = call(spark, store)
    (run,) = merged.scope.collect()
    assert (run["campaign"], run["result"]["overall"], run["info"]["mutant"]) == ("stored", "violated", "KAFKA-3143")
    (stored,) = merged.all.select("verdict", "cause_key").collect()
    assert stored["verdict"] == "violated"
    assert stored["cause_key"]


def with_keys_of(expected: Any, actual: Any) -> Any:
    """`actual` without the keys that later releases have added."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        return {key: with_keys_of(expected[key], value) for key, value in actual.items() if key in expected}
    if isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        return list(map(with_keys_of, expected, actual, strict=True))
    return actual


def without_plain_name(entry: dict[str, Any]) -> dict[str, Any]:
    """Up to 2.0.0, this key repeated the name of an invariant."""
    return {key: value for key, value in entry.items() if key != "plain_name"}


def released_summary(directory: Path) -> Any:
    """The summary that a release wrote for its store, with the current names of invariants and only its best history."""
    text = current_text((directory / "expected-summary.json").read_text())
    summary = by_invariant(json.loads(text, object_hook=without_plain_name))
    history = summary["history"]
    by_setup = {key: history.pop(key) for key in ("origins", "gone") if key in history}
    history.pop("by_setup_key", None)
    history.setdefault("by_site", by_setup)
    return summary | {"schema": 2}


def only_released_failures(expected: Any, actual: Any) -> Any:
    """`actual` without the histories of missed limits that schema 1 lacked, because they were no first violation."""
    released = expected["history"]["by_site"]
    causes = {entry["cause_key"] for entry in (*released["origins"], *released["gone"])}
    added = LIMITS_BY_NAME.keys() - causes
    for entries in actual["history"]["by_site"].values():
        entries[:] = [entry for entry in entries if entry.get("origin", entry)["cause_key"] not in added]
    return actual


def by_invariant(summary: Any) -> Any:
    """Sorts the lists whose order depends on the names of invariants."""
    for failure in summary["failures"]:
        failure.get("consequences", []).sort(key=lambda consequence: consequence["invariant"])
    summary["invariants"].sort(key=lambda row: (row["invariant"], row["setup"]))
    return summary


def test_spark_renames_invariants_as_python_does(spark: SparkSession, tmp_path: Path) -> None:
    sentence = "failovers-end: see runs/topic-ids-stay, the topic answers-are-true and one-believer(/a)."
    names = [*INVARIANTS, "one-believer(/lock)", "epochs-grow", "one-owner(/failovers-end)"]
    verdicts = {
        "schema": 18,
        "overall": "unknown",
        "parts": {"invariants": {"verdict": "unknown", "detail": sentence}},
        "invariants": [{"name": name, "verdict": "unknown", "known": sentence} for name in names],
        "expected": [sentence],
        "notes": [sentence, ""],
    }
    with SummaryWriter(tmp_path / f"runs{SUFFIX}") as writer:
        writer.add("seed-1", run_json(1, "old"), verdicts)
    (row,) = read_rows(spark, find_sources(spark, [writer.path])).collect()
    current = current_text(sentence)
    assert current != sentence
    assert [(entry.name, entry.known) for entry in row.result.invariants] == [
        (current_text(name), current) for name in names
    ]
    assert (row.result.parts.invariants.detail, row.result.expected) == (current, [current])
    assert row.result.notes == [current, ""]


def test_the_store_of_a_release_gives_its_summary_and_takes_new_runs(spark: SparkSession, tmp_path: Path) -> None:
    stored_stores.unpacked("0.3.0", tmp_path)
    store, out = tmp_path / "store", tmp_path / "report"
    write_report(spark, None, out, store=store)
    expected = released_summary(tmp_path)
    actual = by_invariant(json.loads((out / "summary.json").read_text()))
    for key in ("invariants", "recovery", "faults", "records"):  # setups are now in the order of their commits
        for summary in (expected, actual):
            summary[key].sort(key=lambda row: row["setup"])
    # Corrected results: the last good commit is found, and a plugin's version does not split a trend.
    origin = expected["history"]["by_site"]["origins"][1]
    last_held = {"commit": "864f6003394218f932ea56d1f832a3a10bbbe797", "day": "2026-12-14", "runs": 18}
    origin |= {"earlier_runs": 18, "later_runs": 18, "last_held": last_held}
    for trend in expected["history"]["trends"]:
        trend["setup"] = trend["setup"].removesuffix(" · plugins fork=1")
    assert with_keys_of(expected, actual) == expected

    runs = stored_runs.unpacked("0.3.0", tmp_path / "runs")
    merged = call(spark, store, tmp_path / "inputs/2026-12-15", runs)  # the store has those inputs
    assert (merged.added, merged.stored) == (4, 74)


@pytest.mark.exhaustive
def test_the_store_of_0_4_0_gives_its_summary_and_takes_a_night(
    spark: SparkSession, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    store = stored_stores.unpacked("0.4.0", tmp_path) / "store"
    write_report(spark, None, tmp_path / "report", store=store)
    expected = released_summary(tmp_path)
    actual = by_invariant(json.loads((tmp_path / "report/summary.json").read_text()))
    assert with_keys_of(expected, actual) == expected

    night = stored_runs.unpacked("0.4.0", tmp_path_factory.mktemp("runs"))
    merged = call(spark, store, tmp_path / "inputs/2026-12-28", night)  # the store has those inputs
    assert (merged.added, merged.stored) == (7, 26)


@pytest.mark.parametrize(
    ("version", "added", "stored"),
    [
        exhaustive("0.5.0", 6, 13),
        exhaustive("0.6.0", 7, 14),
        exhaustive("0.7.0", 4, 10),
        exhaustive("0.8.0", 2, 9),
        exhaustive("0.9.0", 1, 8),
        exhaustive("1.0.0", 1, 9),
        exhaustive("1.1.1", 1, 9),
        exhaustive("1.2.0", 1, 12),
        exhaustive("1.2.1", 1, 13),
        exhaustive("1.3.0", 1, 11),
        exhaustive("2.0.0", 1, 10),
        ("2.1.0", 2, 11),
    ],
)
@pytest.mark.fixed_times("it only reads stored runs")
def test_the_store_of_a_later_release_gives_its_summary_and_takes_a_night(spark, tmp_path, version, added, stored):
    store = stored_stores.unpacked(version, tmp_path) / "store"
    write_report(spark, None, tmp_path / "report", store=store, everything=True)
    expected = released_summary(tmp_path)
    actual = by_invariant(json.loads((tmp_path / "report/summary.json").read_text()))
    actual = only_released_failures(expected, actual)
    # Schema 1 took these values from a history that started anew at each edit, and ignored sites.
    if version == "0.8.0":
        expected["history"]["by_site"]["origins"][2] = {"state": "new", "earlier_runs": 1}
    if version == "1.0.0":
        expected["failures"][1] |= {"new": True, "first_commit": "0b5529ebf38e8701b478a1e5d74c7bbd436494b1"}
    assert with_keys_of(expected, actual) == expected
    assert "| recovery time |" not in (tmp_path / "report/report.md").read_text(), "only the JSON keeps this label"

    night = stored_runs.unpacked(version, tmp_path / "runs")
    shutil.copytree(stored_runs.CURRENT, night / "current")  # a store may have all runs of its release
    merged = call(spark, store, night)
    assert (merged.added, merged.stored) == (added, stored)


def test_the_columns_of_the_current_format_keep_their_names_and_types(spark: SparkSession) -> None:
    def leaves(kind: Any, path: str = "") -> set[str]:
        if hasattr(kind, "fields"):
            return {leaf for field in kind.fields for leaf in leaves(field.dataType, f"{path}.{field.name}")}
        return leaves(kind.elementType, f"{path}[]") if hasattr(kind, "elementType") else {f"{path} {kind.typeName()}"}

    (file,) = stored_stores.CURRENT.rglob("*.parquet")
    assert leaves(spark.read.parquet(str(file)).schema) <= leaves(STORED_ROWS)


@pytest.mark.exhaustive
def test_a_released_store_takes_the_figures_of_a_service(spark: SparkSession, tmp_path: Path) -> None:
    def service(successor_s: float | None) -> Service:
        run = Service().fault(1, 2, "latency", node=0).fault(8, 12, "kill", node=0).loses(9, 0).exits(5, 2, 3)
        run.write(1, 0, "ok").write(2, 0, "ok").write(8, 0, "info", takes_s=2)
        return run if successor_s is None else run.owns(successor_s, 1).exits(10, 2, 3).final_read([0, 0])

    with SummaryWriter(tmp_path / f"runs{SUFFIX}") as writer:
        for seed, successor_s in enumerate((10, 11, None)):
            writer.add(f"seed-{seed}", run_json(seed, "service"), service(successor_s).verdicts())
    store, out = Path(shutil.copytree(stored_stores.CURRENT, tmp_path / "store")), tmp_path / "report"
    write_report(spark, find_sources(spark, [Location.of(writer.path)]), out, store=store, everything=True)
    document = json.loads((out / "summary.json").read_text())
    jsonschema.validate(
        document, json.loads((resources.files("kcontroller_reports") / "summary.schema.json").read_text())
    )

    def rows(key: str, *names: str) -> list[tuple[Any, ...]]:
        return [tuple(row[name] for name in names) for row in document[key]]

    assert document["runs"]["total"] == 4
    assert rows("failovers", "fault", "n", "not_ended", "kept", "p50_us", "max_us") == [
        ("kill", 3, 1, 0, 3_000_000, None),
        ("latency", 0, 0, 3, None, None),
    ]
    assert rows("writes", "runs", "acknowledged", "lost", "uncounted", "unavailable_max_us") == [
        (3, 6, 2, 1, 2_000_000)
    ]
    assert rows("writes", "values_duplicated", "values_never_written", "stale_reads") == [(2, 0, None)]
    assert "| service | 2 | 0 | 0 | unknown |" in (out / "report.md").read_text()
    assert '<h2 id="reads">' in (out / "report.html").read_text()
    assert rows("respawns", "node", "status", "n", "unexplained") == [(2, 3, 5, 3)]
    assert "| service | kill | 3 | 1 | 0 | 3.00 s | no end seen |" in (out / "report.md").read_text()
    assert '<h2 id="respawns">' in (out / "report.html").read_text()


@pytest.mark.exhaustive
def test_a_released_store_takes_the_figure_of_an_absent_plugin(
    spark: SparkSession, sample: Path, tmp_path: Path
) -> None:
    described = [{"name": "leader_moves", "label": "<b>mine</b>", "unit": "a|b", "lower_is_better": False}]
    judged = {
        "options": '{"zone": "<i>a|b</i>"}',
        "differed": 2,
        "situations": {"unclean": 0, "reassignment": 3},
        "noted": {"preferred-election": 1},
    }
    with SummaryWriter(tmp_path / f"runs{SUFFIX}") as writer:
        for seed, value in enumerate((-1, 2.5, 9, None, float("nan"))):
            figures = {"leader_moves": value, "records_skipped": 4, "of_a_later_release": 1, "recovery_ms": None}
            verdicts = VERDICTS | {"figures": figures, "plugin_figures": described}
            verdicts["plugin_calls"] = [
                {"kind": "selector", "name": "zones", "reason": "offline", "calls": seed},
                {"kind": "assignment", "name": "idle", "reason": None, "calls": 0},
                {"kind": "selector", "name": "same", "reason": "preferred", "calls": 20, **judged, "differed": 0},
                {"kind": "selector", "name": "mine", "reason": "reassigned", "calls": 9, **(judged if seed else {})},
            ]
            writer.add(f"seed-{seed}", run_json(seed, "new"), verdicts)
    out = tmp_path / "report"
    write_report(spark, find_sources(spark, [Location.of(writer.path)]), out, store=sample, everything=True)
    rows = json.loads((out / "summary.json").read_text())["figures"]
    assert [tuple(row.values())[2:] for row in rows if row["campaign"] == "new"] == [
        ("of_a_later_release", "of_a_later_release", "", None, 5, 1, 1, 1),
        ("leader_moves", "<b>mine</b>", "a|b", False, 3, -1, 2.5, 9),
        ("records_skipped", "records skipped", "records", True, 5, 4, 4, 4),
    ]
    assert "leader moves" in {row["label"] for row in rows if row["campaign"] != "new"}
    assert r"| new | \<b\>mine\</b\> | a\|b | higher | 3 | -1 | 2.5 | 9 |" in (out / "report.md").read_text()
    calls = json.loads((out / "summary.json").read_text())["plugin_calls"]
    assert [(row["name"], row["calls"], row["runs_without_calls"], row["differed"]) for row in calls] == [
        ("idle", 0, 5, None),
        ("same", 100, 0, 0),
        ("mine", 9, 0, None),
        ("zones", 10, 1, None),
        ("mine", 36, 0, 8),
    ]
    assert [(row["options"], row["situations"], row["noted"]) for row in calls[3:]] == [
        (None, None, None),
        (judged["options"], {"unclean": 0, "reassignment": 12}, {"preferred-election": 4}),
    ]
    markdown = (out / "report.md").read_text()
    assert "selector same: 100 calls, NEVER DIFFERED" in markdown
    assert "| 100 | 0 | 5 | 0 |" in markdown
    assert "| reassignment (15 calls) | unclean election | preferred-election (5 calls) |" in markdown.replace("\\", "")
    assert "| unknown | 10 | unknown | 5 | 1 |" in markdown
    assert "| unknown | unknown | unknown |" in markdown
    assert "&lt;i&gt;a|b&lt;/i&gt;" in (out / "report.html").read_text()
    assert "&lt;b&gt;mine&lt;/b&gt;" in (out / "report.html").read_text()
    assert spark.read.parquet(str(out / "tables/figures.parquet")).where("campaign = 'new'").count() == 13
