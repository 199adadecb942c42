"""History and coverage on real Spark: new failures, flaky seeds, trends and their limits."""

import dataclasses
import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pytest
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from kcontroller_chaos.evaluation.fallback import EXCUSED
from kcontroller_reports import schemas
from kcontroller_reports.aggregates.coverage import Coverage, KindCoverage, coverage_matrix
from kcontroller_reports.aggregates.failures import SHOWN_PLUGIN_BUGS, failure_rows, with_cause
from kcontroller_reports.aggregates.history.query import MAX_FLAKY, build_history
from kcontroller_reports.aggregates.history.trends import MAX_REVISIONS, MAX_SEEDS, MAX_TRENDS, Level, Trend
from kcontroller_reports.aggregates.history.values import Absence, History, Occurrence, Origin
from kcontroller_reports.aggregates.records import Records, sum_records
from kcontroller_reports.aggregates.sites import (
    exception_text,
    line_sql,
    message_sql,
    own_line_sql,
    parse_site,
    site_sql,
    trace_sql,
)
from kcontroller_reports.columns import SETUP
from kcontroller_reports.tables import with_run_columns
from tests.tools.team_nights import Team
from tests.tools.team_reports import Audit, history_of, row_of
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow

Run = dict[str, Any]
Rows = Callable[[Iterable[Run]], DataFrame]


def run(
    campaign: str,
    commit: str | None,
    day: int,
    seed: int = 1,
    *,
    violated: str = "",
    took: float | None = None,
    **info: Any,
) -> Run:
    """A run row of March 2026, whose backend is its campaign, so that each scenario has its own setup."""
    recovery = [{"recovered": "yes", "recovery_us": round(us)} for us in (1, took * 1e6)] if took else []
    return {
        "campaign": campaign,
        "seed": seed,
        "directory": f"{campaign}/{day}/{seed}",
        "has_result": True,
        "info": {
            "backend": campaign,
            "commit": commit,
            "started": f"2026-03-{day:02}T02:00:00.000Z",
            "campaign": {"sha256": "file"},
            "schedule": {"sha256": "schedule"},
            **info,
        },
        "result": {
            "overall": "violated" if violated else "held",
            "invariants": [
                {"name": name, "verdict": "violated" if name == violated else "held"}
                for name in ("old", "fresh", "race")
            ],
            "recovery": recovery,
            "figures": {"leaderless_partition_s": 3.0 if took else None},
        },
    }


def scenarios() -> Iterator[Run]:
    # The commits' order by first run is z, y, x, w: not that of their names.
    yield from (run("broken", "z", 1), run("broken", "y", 2), run("broken", "y", 2, seed=2))
    yield from (run("broken", "x", 3, violated="old"), run("broken", "x", 3, seed=2))
    yield from (run("broken", "w", 4, violated="old"), run("broken", "w", 5, seed=2, violated="fresh"))
    yield run("broken", "z", 9)  # a late run does not move its commit
    yield from (
        *(run("fixed", "z", 1, seed, violated="old") for seed in (1, 2)),
        run("fixed", "y", 2, 2),
        run("fixed", "y", 2),
        run("fixed", "x", 3),
    )
    yield from (run("uncommitted", "z", 1, violated="old"), run("uncommitted", "z", 2, edited=True))
    excused = run("excused", "y", 2)
    excused["result"]["invariants"][0] = EXCUSED.entry("old", "safety")
    yield from (run("excused", "z", 1, violated="old"), excused)
    yield run("single", "w", 4, violated="old")
    yield from (run("daily", None, 1), run("daily", None, 2, violated="old"), run("daily", None, 3, violated="old"))
    yield run("undated", "w", 4, violated="old", started="some day")

    known = run("evidence", "z", 1, violated="race", plugin_versions={"mine": "1"})
    unchecked, unknown, unhealed = (run("evidence", commit, day) for day, commit in enumerate("yxw", 2))
    unchecked["result"]["invariants"][0]["verdict"] = "never exercised"
    unknown["result"]["overall"] = "unknown"
    unhealed["result"] |= known["result"] | {"parts": {"healed": {"verdict": "environment"}}}
    links = {"commit_url": "javascript:x", "job_url": "https://me:secret@ci.example/7"}
    yield from (known, unchecked, unknown, unhealed)
    yield run("evidence", "v", 10, violated="old", plugin_versions={"mine": "2"}, **links)
    yield run("delayed", "newer", 11, violated="old", committed="2026-02-02T00:00:00.000Z")
    yield run("delayed", "older", 12, committed="2026-02-01T00:00:00.000Z")
    plan = {"batch": "b", "started": "2026-03-19T23:00:00.000Z", "campaigns": [{"name": "half", "seeds": "1..4"}]}
    plan |= {"total": 4, "shard": 1, "shards": 2, "campaign": 0, "runs": 2}
    yield from (run("half", "h", 20, seed, plan=plan) for seed in (1, 3))

    yield from (run("flaky", "w", day, violated="race" if day in (5, 6) else "") for day in range(4, 9))
    yield run("flaky", "w", 9) | {"result": {"overall": "environment"}}
    differences: list[Run] = [
        {"campaign": {"sha256": "edited"}}, {"schedule": {"sha256": "shrunk"}}, {"commit": "x"}, {"mutant": "bug"},
        {"versions": {"kcontroller": "9"}},
    ]  # fmt: skip
    for seed, difference in enumerate(differences):
        other = run("steady", "w", 4, seed, violated="race")
        yield from (run("steady", "w", 4, seed), other | {"info": other["info"] | difference})
    yield from (run("steady", "w", 4, 8), run("steady", "w", 4, 9, violated="race"))
    yield from (run("steady", "w", 4, 10, violated=name, schedule=None) for name in ("", "race"))

    for day, commit in enumerate("zyxw", 1):
        for seed in range(1, 12):
            took = seed * (2 if day >= 3 else 1)
            yield run("slower", commit, day, seed, took=took)
            edited = run("edited", None, day, seed, took=took)
            edited["info"]["campaign"] = {"sha256": str(day >= 3)}
            yield edited
    yield from (run("slower", "z", 1, 11, took=11) for _ in range(20))  # repeats of a seed count as one value


@pytest.fixture(scope="module")
def rows(spark: SparkSession, tmp_path_factory: pytest.TempPathFactory) -> Rows:
    def read(runs: Iterable[Run]) -> DataFrame:
        file = tmp_path_factory.mktemp("rows") / "rows.jsonl"
        file.write_text("".join(f"{json.dumps(one)}\n" for one in runs))
        return spark.read.schema(schemas.RUN_ROWS).json(str(file)).withColumn("setup", F.expr(SETUP))

    return read


@pytest.fixture(scope="module")
def history(rows: Rows) -> History:
    everything = rows(scenarios())
    return build_history(everything, everything)[0]


def origin(history: History, setup: str, cause: str) -> Origin:
    found = history.origin(setup, "violated", cause)
    assert found
    return found


def trend(history: History, campaign: str) -> Trend:
    (found,) = (one for one in history.trends if one.campaign == campaign)
    return found


def test_a_failure_is_new_at_its_first_commit_and_still_failing_at_later_ones(history: History) -> None:
    first, later = (origin(history, f"broken · commit {commit}", "old") for commit in "xw")
    assert (first.state, first.new, later.state, later.new) == ("new", True, "still failing", False)
    assert first.last_held == later.last_held == Absence("y", "2026-03-02", runs=2)
    assert (later.first_commit, later.first_day, later.earlier_runs, later.runs) == ("x", "2026-03-03", 4, 2)
    fresh = origin(history, "broken · commit w", "fresh")
    assert (fresh.first_day, fresh.last_held) == ("2026-03-05", Absence("x", "2026-03-03", runs=2, conclusive=False))
    assert fresh.occurrences == (Occurrence("broken", 1, (2,)),)


def test_a_pass_needs_a_sound_run_that_checked_the_invariant_with_any_plugin_version(history: History) -> None:
    found = origin(history, "evidence · plugins mine=2 · commit v", "old")
    assert found.last_held == Absence("z", "2026-03-01", runs=1, conclusive=False, changed=("plugins",))
    assert (found.commit_url, found.job_url) == (None, "https://ci.example/7")


def test_a_delayed_run_of_an_older_commit_is_no_fix(history: History) -> None:
    found = origin(history, "delayed · commit newer", "old")
    assert (found.state, found.last_held) == ("new", Absence("older", "2026-03-12", runs=1, conclusive=False))


@pytest.mark.exhaustive
def test_failures_and_trends_follow_the_recorded_ancestors(rows: Rows) -> None:
    commits = (("base", "", "main", 1), ("side", "base", "feature", 3), ("tip", "base", "main", 1))
    stored = [
        run("forked", commit, day, seed, violated="old" * (slow > 1), took=seed * slow, ancestors=line, branch=branch)
        for day, (commit, line, branch, slow) in enumerate(commits, 1)
        for seed in range(1, 12)
    ]
    everything = rows(stored)
    found, _ = build_history(everything, everything)
    assert (found.commits, found.by_site.gone) == (("side", "base", "tip"), ())
    (side,) = found.by_site.origins
    assert (side.state, side.past, found.nights[1].branch) == (
        "past",
        "other history",
        "feature",
    )
    assert [point.commit for point in trend(found, "forked").points] == ["base", "tip"]
    assert trend(found, "forked").last_change("recovery_s") is None


def test_a_lost_shard_is_missing_and_a_job_across_midnight_is_one_night(history: History) -> None:
    (missing,) = history.missing
    assert (missing.runs, missing.planned, missing.shards, missing.seeds) == (2, 4, (2,), "2, 4")
    assert (history.nights[-1].day, history.nights[-1].held, history.nights[-1].missing) == ("2026-03-19", 2, 2)


def test_a_fixed_failure_counts_the_runs_after_it(history: History) -> None:
    fixed = origin(history, "fixed · commit z", "old")
    assert (fixed.state, fixed.last_day, fixed.later_runs) == ("fixed", "2026-03-01", 3)


def test_origins_with_one_commit_no_commit_or_no_start(history: History) -> None:
    single, daily = origin(history, "single · commit w", "old"), origin(history, "daily", "old")
    assert (single.new, single.earlier_runs, single.last_held) == (True, 0, None)
    assert (daily.new, daily.first_day, daily.last_held) == (False, "2026-03-02", Absence(None, "2026-03-01", 1))
    assert history.origin("undated · commit w", "violated", "old") is None


def test_only_identical_runs_with_both_verdicts_are_flaky(history: History) -> None:
    (flaky,) = history.flaky
    assert (flaky.campaign, flaky.violated, flaky.runs, flaky.cause, flaky.directory) == (
        "flaky",
        2,
        5,
        "race",
        "flaky/6/1",
    )


def test_a_planted_slowdown_is_flagged_at_its_commit(history: History) -> None:
    points = trend(history, "slower").points
    assert [(point.commit, point.runs) for point in points] == [("z", 31), ("y", 11), ("x", 11), ("w", 11)]
    assert [point.recovery_s for point in points] == [
        Level(11, 3.5, 6, 8.5),
        Level(11, 3.5, 6, 8.5, "none", 6),
        Level(11, 7, 12, 17, "higher", 6),
        Level(11, 7, 12, 17, "none", 12),
    ]
    assert points[2].leaderless_partition_s == Level(11, 3, 3, 3, "none", 3)


def test_days_replace_commits_and_an_edited_campaign_is_not_a_slowdown(history: History) -> None:
    edited = trend(history, "edited")
    assert [(point.day[-2:], point.campaign_changed) for point in edited.points] == [
        ("01", False), ("02", False), ("03", True), ("04", False),
    ]  # fmt: skip
    assert edited.last_change("recovery_s") is None
    assert json.loads(json.dumps(dataclasses.asdict(history), allow_nan=False))["trends_omitted"] == 0


@pytest.mark.exhaustive
def test_the_given_runs_select_from_the_same_history_in_any_stored_order(history: History, rows: Rows) -> None:
    stored = list(scenarios())[::-1]
    given = [one for one in stored if one["directory"] in ("broken/4/1", "flaky/8/1", "slower/4/1", "daily/2/1")]
    selected, _ = build_history(rows(stored).repartition(3), rows(given))
    assert selected.by_site.origins[0] == origin(history, "broken · commit w", "old")
    assert [(one.setup, one.new) for one in selected.by_site.origins[1:]] == [("daily", True)]
    assert (selected.flaky, selected.trends, selected.missing) == (history.flaky, (trend(history, "slower"),), ())


def test_spark_reads_edits_and_excuses(history: History) -> None:
    still_open = {entry.campaign: entry for entry in history.by_site.open}
    assert "excused" not in still_open
    assert origin(history, "excused · commit z", "old").gone.excused
    assert still_open["uncommitted"].retests[0].edited


@pytest.mark.exhaustive
def test_limits_keep_the_latest_and_count_the_rest(rows: Rows) -> None:
    runs = [run("long", f"c{day}", day, took=1) for day in range(1, MAX_REVISIONS + 1)]
    runs += [run("long", "c31", 31, seed, took=seed + 1) for seed in range(2 * MAX_SEEDS + 1)]
    runs += [run(f"short-{n}", f"c{day}", day, took=1) for n in range(MAX_TRENDS + 1) for day in (1, 2)]
    runs += [run("flaky", "c1", 1, seed, violated=name) for seed in range(MAX_FLAKY + 3) for name in ("", "race")]
    everything = rows(runs)
    history, _ = build_history(everything, everything)
    assert (len(history.trends), history.trends_omitted) == (MAX_TRENDS, 2)
    assert (len(history.flaky), history.flaky_omitted) == (MAX_FLAKY, 3)
    long = history.trends[0]
    assert (len(long.points), long.points_omitted, long.points[0].commit) == (MAX_REVISIONS, 1, "c2")
    assert long.points[-1].recovery_s == Level(201, 51, 101, 151)  # of all seeds, not of the tested sample


@pytest.mark.exhaustive
def test_a_failure_keeps_one_run_for_each_of_its_first_plugin_bugs(rows: Rows) -> None:
    def breach(seed: int) -> Run:
        call = {"traceback": f'Traceback\n  File "p.py", line {seed // 4}\nAssertionError: {seed}'}
        witness = {"plugin": "p", "rule": "aabb"[seed % 4], "failed_call": call}
        failed = run("bugs", None, 1, seed, violated="old")
        failed["result"]["invariants"][0]["witness"] = json.dumps(witness)
        return failed

    runs = with_cause(with_run_columns(rows(map(breach, range(20)))))
    (failure,) = failure_rows(runs, "seed").collect()
    assert [bug.seed for bug in failure.plugin_bugs] == [2 * number for number in range(SHOWN_PLUGIN_BUGS + 1)]


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", [2, 8, exhaustive(11)])
def test_spark_gives_a_generated_team_the_history_that_the_unit_tests_check(rows, seed):
    team = Team(seed)
    night = team.runs[-1].night
    tonight = rows(row_of(run) for run in team.runs if run.night == night)

    found = build_history(rows(map(row_of, team.runs)), tonight)[0].by_site

    expected = history_of(team.runs, night)
    assert found.open
    assert (found.origins, found.gone) == (expected.origins, expected.gone)
    assert [entry.origin for entry in found.open] == [entry.origin for entry in expected.open]
    assert Audit(team, night, found).false == []


def test_spark_and_python_find_the_same_last_frame(spark):
    start = 'Traceback (most recent call last):\n  File "p.py", line 3, in rank'
    sites = {
        f"{start}\n    code()\nKeyError: 3": ("KeyError", "rank"),
        f"{start}\nAssertionError": ("AssertionError", "rank"),
        f"{start}\n    code()\nValueError: a\n  b: c, in d": ("ValueError", "rank"),
        f'{start}\n  File "p.py", line 4, in <listcomp>\nKeyError: 3': ("KeyError", "rank"),
        f"{start}\nKeyError: 3\nThat exception led to this one:\n{start}_all\nTypeError: x": ("TypeError", "rank_all"),
        start.replace("Traceback", "Stack") + "\n    while True:": ("", ""),
    }
    witnesses = [json.dumps({"plugin": "a|b", "failed_call": {"traceback": text}}) for text in sites]
    frame = spark.sql("SELECT explode(:witnesses) AS w", {"witnesses": witnesses})

    found = frame.selectExpr(site_sql("w"), line_sql("w")).collect()

    for (traceback, expected), (site, line) in zip(sites.items(), found, strict=True):
        assert parse_site(site) == ("a|b", "", *expected)
        assert exception_text(traceback).startswith(expected[0])
        assert exception_text(traceback).endswith(f"(File {line})")


def test_the_failing_line_is_the_last_one_in_the_users_code(spark):
    def witness(files):
        frames = "".join(f'\n  File "{file}.py", line 1, in f{n}\n    line{n}' for n, file in enumerate(files))
        traceback = f"Traceback (most recent call last):{frames}\nTypeError: x"
        return json.dumps({"plugin": "p", "failed_call": {"traceback": traceback}})

    base = "kcontroller_plugins/_ranking"
    expected = {
        (base, base): ("p||TypeError|", ""),
        (base, "policy", "helper", base): ("p||TypeError|f2", "line2"),
        (base, "policy", "yaml/loader"): ("p||TypeError|f2", "line1"),
        ("team/policy", "team/costs/zones", "six"): ("p||TypeError|f2", "line1"),
    }
    frame = spark.sql("SELECT explode(:witnesses) AS w", {"witnesses": list(map(witness, expected))})

    assert frame.selectExpr(site_sql("w"), own_line_sql("w")).collect() == list(expected.values())


def test_the_trace_differs_by_caller_and_by_the_message_of_a_partial_line(spark: SparkSession) -> None:
    def witness(message, *lines):
        frames = "".join(f'\n  File "policy.py", line 1, in f\n    {line}' for line in lines)
        traceback = f"Traceback (most recent call last):{frames}\nAssertionError: {message}"
        return json.dumps({"failed_call": {"traceback": traceback}})

    differ = {
        (witness("x", "require(racks)", "assert ok"), witness("x", "require(load)", "assert ok")): True,
        (witness("rack rule", "assert all("), witness("load rule", "assert all(")): True,
        (witness("brokers [1]", "assert all("), witness("brokers [2, 3]", "assert all(")): False,
        (witness("east", "assert ok, rack"), witness("west", "assert ok, rack")): False,
    }
    frame = spark.sql("SELECT explode(:witnesses) AS w", {"witnesses": [text for pair in differ for text in pair]})
    traces = frame.selectExpr(trace_sql("w")).collect()

    assert [first != second for first, second in zip(traces[::2], traces[1::2], strict=True)] == list(differ.values())


def test_a_message_lacks_the_exceptions_type_and_pytests_explanation(spark: SparkSession) -> None:
    start = 'Traceback (most recent call last):\n  File "p.py", line 3, in check\n    assert (\nAssertionError'
    messages = {"": "", ": rack: full": "rack: full", ": assert 1 == 2": "", ": full\nassert 1 == 2": "full"}
    witnesses = [json.dumps({"failed_call": {"traceback": start + end}}) for end in messages]
    frame = spark.sql("SELECT explode(:witnesses) AS w", {"witnesses": witnesses})

    assert [message for (message,) in frame.selectExpr(message_sql("w")).collect()] == list(messages.values())


def test_coverage_counts_applied_faults_and_runs_without_states(rows: Rows) -> None:
    def applied_fault(kind: str, *state: str) -> Run:
        return {"kind": kind, "applied_us": 1, "state": state or None}

    faults: list[list[Run] | None] = [
        [applied_fault("kill", "steady"), applied_fault("kill", "broker down", "another fault"), {"kind": "skipped"}],
        [applied_fault("kill", "broker down")],
        [applied_fault("kill"), applied_fault("pause"), applied_fault("pause")],
        None,
    ]
    assert coverage_matrix(rows({"result": {"faults": one}} for one in faults)) == Coverage(
        (
            KindCoverage("kill", 4, 1, {"another fault": 1, "broker down": 2, "steady": 1}),
            KindCoverage("pause", 2, 2, {}),
            KindCoverage("skipped", 0, 0, {}),
        ),
        runs_not_recorded=1,
    )


def test_records_are_summed_per_setup_and_cause(rows: Rows) -> None:
    def with_records(backend: str, lost: int | None, unavailable_s: float | None = None, **causes: int) -> Run:
        records = {"acknowledged": 100, "lost": lost, "lost_by_cause": causes, "client_unavailable_s": unavailable_s}
        return run(backend, None, 1) | {"result": {"overall": "held", "records": records}}

    lossy = with_records("a", 3, 0.5, x=1, y=2), with_records("a", 4, 2.0, y=4), with_records("a", None)
    found = sum_records(rows([*lossy, run("a", None, 1), with_records("b", 0), run("c", None, 1)]))
    assert found == (
        Records("a", 3, 300, 7, {"y": 6, "x": 1}, 1, 2_000_000, 0, 0),
        Records("b", 1, 100, 0, {}, 0, None, 0, 0),
    )
    assert list(found[0].lost_by_cause) == ["y", "x"]
