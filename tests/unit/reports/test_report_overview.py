"""The first screen of a report: current and past failures, the command that reproduces each, and the size limits."""

import json
import math
import re
import shlex
from dataclasses import replace
from datetime import date, timedelta
from importlib.resources import files
from pathlib import Path
from typing import Any

import pytest

from kcontroller_reports.aggregates.failures import Consequence, Failure, PluginBug
from kcontroller_reports.aggregates.history.values import (
    Absence,
    Gone,
    GroupedHistory,
    History,
    Missing,
    Night,
    Occurrence,
    Origin,
    Revision,
)
from kcontroller_reports.aggregates.limits import LimitResult
from kcontroller_reports.aggregates.outages import FaultOutage, Outages
from kcontroller_reports.aggregates.plugin_calls import PluginCalls
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.aggregates.summary import FaultKind, Invariant, Recovery, StoreCounts, Summary
from kcontroller_reports.formatting import fault_name, with_plain_options
from kcontroller_reports.output.commands import Reproduction, reproduce
from kcontroller_reports.output.markdown import LIMIT, report_md
from kcontroller_reports.output.overview import SCREEN_LINES, SHOWN_LIMITS, build_overview, overview_text
from kcontroller_reports.output.page import MAX_BYTES, page_html
from kcontroller_reports.output.sections import Section
from kcontroller_reports.output.table import text_table
from tests.tools import schemas
from tests.tools.cli_parsers import PARSER
from tests.tools.summaries import FAILURE, RUN, json_of, summary, summary_of, timeline_json


def night(number: int, verdict: str = "held") -> Run:
    """The run of one night, at that night's commit."""
    commit, day = f"{number:010d}", date(2026, 1, 1) + timedelta(number)
    where = {"setup": f"process · commit {commit}", "directory": f"runs/{number}", "started": f"{day}T03:00:00.000Z"}
    return replace(RUN, commit=commit, verdict=verdict, run=str(number), **where)


def failure_in(run: Run, cause: str) -> Failure:
    return replace(FAILURE, setup=run.setup, directory=run.directory, cause=cause, cause_key=cause)


def origin_of(failure: Failure, **fields: object) -> Origin:
    origin = Origin(
        setup=failure.setup, verdict=failure.verdict, cause_key=failure.cause_key, new=True, first_commit=None,
        first_day="2026-01-02", first_campaign="smoke", earlier_runs=5, last_held=None, runs=1, revisions=1,
        last_day="2026-01-02", later_runs=0, state="new",
    )  # fmt: skip
    return replace(origin, **fields)


def formats(content: Summary) -> list[str]:
    overview = build_overview(content)
    texts = overview_text(overview), report_md(content, overview), page_html(content, overview)
    with_plain_labels = (text.replace("</dt><dd>", ": ").replace(":**", ":") for text in texts)
    return [" ".join(text.split()).lower() for text in with_plain_labels]


@pytest.mark.parametrize("edited", [False, True])
def test_the_command_for_a_failure_of_edited_runs_needs_the_edits(edited: bool) -> None:
    run = replace(night(1, "violated"), campaign_file="builtin:smoke")
    failure = replace(failure_in(run, "loss"), campaign_file="builtin:smoke", example=run)
    history = History(by_site=GroupedHistory((origin_of(failure, edited=edited),), ()))
    (entry,) = build_overview(summary((run,), (failure,), history=history)).failures
    assert entry.next_step.text == "at commit 0000000001" + ", with the same uncommitted edits" * edited


def test_a_fixed_failure_is_in_the_past_and_listed_once() -> None:
    runs = tuple(night(number, "violated" if 3 <= number <= 40 else "held") for number in range(200))
    content = summary(runs, tuple(failure_in(run, "fixed") for run in runs[3:41]))
    overview = build_overview(content)

    assert [(one.title, one.past) for one in overview.failures] == [("fixed", True)]
    assert overview.status.latest == "1 of 1 run held at the last tested commit 0000000199 (2026-07-19)"
    for text in formats(content):
        assert "no open failure. 1 failure occurred only in earlier runs." in text
        assert "last seen: at commit 0000000040 (2026-02-10)" in text
    page = page_html(content, overview)
    assert '<div class="verdict" style="--worst: var(--held)">' in page
    assert "200 setups" in page and "Earlier failures" in page and ">Open failures</h2>" not in page


def test_the_title_and_the_example_are_those_of_the_last_tested_commit() -> None:
    runs = [replace(night(number), started=f"2026-01-02T0{number}:00:00.000Z") for number in range(3)]
    runs[0] = replace(runs[0], longest_outage_us=9_000_000)
    runs[1] = replace(runs[1], verdict="violated")
    content = summary(tuple(runs), (failure_in(runs[1], "fixed"),))

    title = page_html(content, build_overview(content)).partition("<title>")[2].partition("</title>")[0]
    assert title.endswith("1 of 1 run held")
    assert [run.commit for run in content.plotted if run.verdict == "held"] == [runs[2].commit]


def test_a_current_failure_comes_before_a_worse_one_in_the_past() -> None:
    runs = (night(1, "violated"), night(2, "environment"))
    now = replace(failure_in(runs[1], "not healed"), verdict="environment")
    content = summary(
        runs, (failure_in(runs[0], "old"), now), history=History(by_site=GroupedHistory((origin_of(now),)))
    )

    assert [one.title for one in build_overview(content).failures] == ["environment: not healed", "old"]
    for text in formats(content):
        assert "1 open failure, which is new." in text and "first failed: on 2026-01-02" in text


def test_without_commits_later_runs_put_a_failure_in_the_past() -> None:
    failure = failure_in(RUN, "old")
    origin = origin_of(failure, state="fixed", gone=Absence(None, "2026-01-03", 400))
    history = History(by_site=GroupedHistory((origin,)))
    for text in formats(summary((replace(RUN, commit=None, verdict="violated"),), (failure,), history=history)):
        assert "no open failure" in text and "fixed: on 2026-01-03" in text


def test_a_rerun_of_an_old_commit_shows_its_failure_and_the_fix() -> None:
    run = night(1, "violated")
    failure = failure_in(run, "old")
    fixed = origin_of(failure, state="fixed", gone=Absence(night(2).commit, "2026-01-03", 4))
    history = History(by_site=GroupedHistory((fixed,)))
    content = summary((run,), (failure,), history=history)

    assert [one.past for one in build_overview(content).failures] == [False]
    for text in formats(content):
        assert "only in earlier runs" not in text and "fixed: at commit 0000000002" in text


def test_a_failure_stays_current_until_a_run_could_have_shown_it() -> None:
    runs = (night(1, "violated"), replace(night(2), campaign="other"))
    failure = failure_in(runs[0], "untested")
    content = summary(runs, (failure,), history=History(by_site=GroupedHistory((origin_of(failure),))))
    assert [one.past for one in build_overview(content).failures] == [False]


def test_a_rerun_does_not_make_an_older_commit_the_last() -> None:
    rerun = replace(night(1), started=night(9).started)
    assert "0000000002" in build_overview(summary((night(1), night(2, "violated"), rerun))).status.commit
    from_the_store = History(commits=("0000000001", "0000000002"))
    assert "0000000002" in build_overview(summary((night(2), rerun), history=from_the_store)).status.commit


NIGHTS = tuple(Night(str(night(n).started)[:10], night(n).commit, 8, 0, int(n == 28), 0, 0, n == 29) for n in range(30))
FIXED = Gone(
    "process",
    "violated",
    "was-broken",
    "fixed",
    *[Revision("a" * 40, "2026-01-29")] * 2,
    Absence("b" * 40, "2026-01-30", 8),
)


def test_the_first_screen_has_missing_runs_nights_and_news_and_a_card_has_seeds_and_links() -> None:
    failure = failure_in(RUN, "returned")
    origin = origin_of(
        failure, state="back again", first_bad=Revision("c" * 40, "2026-01-30", "https://git.invalid/c"),
        occurrences=(Occurrence("smoke", 2, (3, 5)),), job_url='https://ci.invalid/1)"<b>',
    )  # fmt: skip
    lost = Missing(None, "2026-01-30", 4, 2, ("smoke",), "2, 4", (2,), 2)
    history = History(by_site=GroupedHistory((origin,), (FIXED,)), nights=NIGHTS, missing=(lost,))
    content = summary((replace(RUN, verdict="violated"),), (failure,), history=history)
    terminal, markdown, page = formats(content)

    for top in (terminal, markdown.partition("## details")[0], page.partition(">evidence</h2>")[0]):
        assert all(words in top for words in ("2 planned runs missing", "shard 2/2", "back again", "was-broken"))
    assert "🟩" * 28 + "🟥🟩" in markdown and page.count('class="bar"') == 30
    assert "smoke: seeds 3, 5" in markdown and "smoke: seeds 3, 5" in page
    assert "[ci job](https://ci.invalid/1%29%22%3cb%3e)" in markdown
    assert 'href="https://git.invalid/c"' in page and 'href="https://ci.invalid/1)&#34;&lt;b&gt;"' in page


def test_missing_runs_keep_the_verdict_from_being_green() -> None:
    content = summary(history=History(missing=(Missing(None, "2026-01-30", 2, 1, ("smoke",), "2", (), 1),)))
    assert '"--worst: var(--unknown)"' in page_html(content, build_overview(content))


@pytest.mark.parametrize(("number", "label", "colour"), [(1, "", "held"), (2, "1 planned run missing", "unknown")])
def test_the_verdict_of_the_last_commit_counts_only_its_own_missing_runs(number: int, label: str, colour: str) -> None:
    lost = Missing(night(number).commit, "2026-01-02", 2, 1, ("smoke",), "2", (2,), 2)
    content = summary((night(1), night(2)), history=History(missing=(lost,)))
    overview = build_overview(content)

    assert overview.status.missing == label
    assert f'"--worst: var(--{colour})"' in page_html(content, overview)
    assert all(f"1 planned run is missing at commit {lost.commit}" in text for text in formats(content))


KNOWN = replace(RUN, verdict="violated", known="no-stale-epoch-write: ISSUE-1, until 2027-03-01")


@pytest.mark.parametrize(
    ("other", "colour", "words"),
    [
        ({}, "known", "1 of 2 runs violated as expected"),
        ({"verdict": "violated"}, "violated", "2 of 2 runs violated (1 of them known)"),
        ({"verdict": "unknown"}, "unknown", "1 of 2 runs unknown"),
        ({"verdict": "environment"}, "environment", "1 of 2 runs environment"),
        ({"verdict": "unknown", "unfinished": True}, "unknown", "1 did not finish"),
    ],
)
@pytest.mark.parametrize("earlier", [(), (night(0),)], ids=["one commit", "two commits"])
def test_known_failures_are_not_red_and_hide_no_warning(
    other: dict[str, Any], colour: str, words: str, earlier: tuple[Run, ...]
) -> None:
    runs = (*earlier, KNOWN, replace(RUN, seed=2, **other))
    content = summary(runs, (replace(FAILURE, known=1, runs=1 + (colour == "violated")),))
    page = page_html(content, build_overview(content))

    assert f'<div class="verdict" style="--worst: var(--{colour})">' in page
    assert ("--worst: var(--violated)" in page) == (colour == "violated")
    assert all(words in text for text in formats(content))


def test_a_known_failure_has_its_own_mark_and_hides_no_missing_run() -> None:
    lost = Missing(None, "2026-01-30", 2, 1, ("smoke",), "2", (), 1)
    nights = tuple(replace(NIGHTS[0], known=known, missing=missing) for known, missing in ((0, 0), (1, 0), (1, 1)))
    content = summary((KNOWN,), (replace(FAILURE, known=1),), history=History(missing=(lost,), nights=nights))
    _, markdown, page = formats(content)

    assert "🟩🟦🟨" in markdown and "(violated as expected)" in markdown
    assert '<div class="verdict" style="--worst: var(--unknown)">' in page


LIMIT_MET = LimitResult("process", "smoke", "max_recovery_ms", 500, 4, 4, 0, 0, 0, 0, 120.5)


@pytest.mark.parametrize(
    ("counts", "result", "words"),
    [
        ({}, "met", ("✓", "≤ 500 ms", "120.5 ms", "met in 4 of 4 runs")),
        ({"met": 3, "never_exercised": 1}, "met", ("✓", "met in 3 of 4 runs, never exercised in 1")),
        ({"met": 3, "unknown": 1}, "unknown", ("? max", "met in 3 of 4 runs, unknown in 1")),
        ({"met": 0, "never_exercised": 4, "worst": None}, "not measured", ("? max", "not measured")),
        ({"met": 3, "known": 1}, "known", ("≈", "missed as expected in 1 of 4 runs")),
        ({"met": 2, "known": 1, "missed": 1}, "missed", ("✗", "missed in 1 of 4 runs")),
        ({"limit": "operations_ok", "bound": 2, "worst": 3}, "met", ("✓", "≥ 2")),
    ],
)
def test_lists_a_limit_with_its_worst_value(counts: dict[str, Any], result: str, words: tuple[str, ...]) -> None:
    content = summary(limits=(replace(LIMIT_MET, **counts),))
    for text in formats(content):
        top = text.partition("<details")[0]
        assert all(word in top for word in words) and ("✓" in top) == (result == "met")
    document = json.loads(json_of(content.runs, content))
    schemas.validate(document, json.loads((files("kcontroller_reports") / "summary.schema.json").read_text()))
    assert [row["result"] for row in document["limits"]] == [result]


def test_lists_only_the_worst_limits_of_the_last_commit() -> None:
    old, new = night(1), night(2)
    met = [replace(LIMIT_MET, setup=new.setup, campaign=f"c{number}") for number in range(30)]
    missed = [replace(LIMIT_MET, setup=run.setup, missed=1) for run in (old, new)]
    content = summary((old, new), limits=(*met, *missed))
    terminal, markdown, page = formats(content)

    assert build_overview(content).limits.rows == [missed[1], *met[: SHOWN_LIMITS - 1]]
    assert "more in report.html: met limits (19 of 30 not shown)" in terminal
    assert all("19 more rows, in summary.json" in text for text in (markdown, page))


def test_the_terminal_counts_the_limits_that_do_not_fit() -> None:
    limits = tuple(replace(LIMIT_MET, campaign=f"c{number}") for number in range(SHOWN_LIMITS))
    failures = tuple(failure_in(RUN, f"cause-{number}") for number in range(5))
    text = formats(summary((replace(RUN, verdict="violated"),), failures, limits=limits))[0]

    assert 0 < text.count("✓") < SHOWN_LIMITS
    assert f"limits ({SHOWN_LIMITS - text.count('✓')} of {SHOWN_LIMITS} not shown)" in text


@pytest.mark.parametrize(
    ("conclusive", "returned", "past"),
    [(True, None, True), (True, Revision("c" * 40, "2026-01-04"), False), (False, None, False)],
    ids=["gone", "returned", "too few runs"],
)
def test_a_failure_is_past_only_if_it_stayed_away(conclusive: bool, returned: Revision | None, past: bool) -> None:
    runs = (night(1, "violated"), night(2))
    failure = failure_in(runs[0], "lost")
    gone = Absence(runs[1].commit, "2026-01-03", 1, same_seeds=False, conclusive=conclusive)
    origin = origin_of(failure, gone=gone, returned=returned)
    history = History(by_site=GroupedHistory((origin,)), commits=tuple(str(run.commit) for run in runs))

    (shown,) = build_overview(summary(runs, (failure,), history=history)).failures

    assert shown.past == past


@pytest.mark.parametrize("state", ["new", "back again"])
@pytest.mark.parametrize(("commit", "day", "news"), [(1, 1, True), (1, 2, False), (2, 1, False)])
def test_only_a_failure_of_the_last_tested_night_is_news(state: str, commit: int, day: int, news: bool) -> None:
    runs = (night(1, "violated"), replace(night(commit), campaign="other", started=night(day).started))
    failure = failure_in(runs[0], "untested")
    nights = (replace(NIGHTS[1], reported=True), replace(NIGHTS[day], commit=runs[1].commit, reported=True))
    history = History(
        by_site=GroupedHistory((origin_of(failure, state=state),)),
        nights=nights,
        commits=(*dict.fromkeys(str(run.commit) for run in runs),),
    )
    overview = build_overview(summary(runs, (failure,), history=history))

    assert [(one.past, one.state) for one in overview.failures] == [(False, state if news else "")]
    assert ("new" in overview_text(overview)) == (news and state == "new")


@pytest.mark.parametrize(
    ("difference", "count"), [({}, 1), ({"mutant": "M"}, 2), ({"known": 1}, 2), ({"site": "p|||"}, 2)]
)
def test_one_cause_on_two_backends_is_one_failure(difference, count):
    real = replace(RUN, verdict="violated")
    simulated = {"setup": "sim", "backend": "sim"}
    content = summary((real, replace(real, **simulated)), (FAILURE, replace(FAILURE, **simulated, **difference)))
    failures = build_overview(content).failures
    assert len(failures) == count
    both = "in 1 of 1 run of smoke with sim; also in 1 of 1 run of smoke with process"
    assert (failures[0].frequency == both) == (count == 1)


@pytest.mark.parametrize("setup_key", ["same", "other"])
def test_a_failure_shows_each_bug_of_a_plugin_once(setup_key):
    def bug(seed, line):
        traceback = f'Traceback\n  File "p.py", line {line}\nAssertionError: <i>{seed}'
        return PluginBug("smoke", seed, json.dumps({"plugin": "p", "failed_call": {"traceback": traceback}}))

    first = replace(FAILURE, setup_key="same", witness=bug(1, 10).witness)
    second = replace(first, setup="racks", setup_key=setup_key, plugin_bugs=(bug(2, 10), bug(3, 20)))
    runs = tuple(replace(RUN, verdict="violated", setup=failure.setup) for failure in (first, second))
    terminal, markdown, page = formats(summary(runs, (first, second)))

    for text in (terminal, markdown, page):
        assert re.findall(r"also in smoke, seed (\d)", text) == ["3"]
        assert "line 20" in text
    assert "<i>3" not in markdown + page


@pytest.mark.parametrize(("state", "banner"), [("fixed", "held"), ("not seen", "unknown")])
def test_only_a_proven_fix_makes_the_banner_green(state, banner):
    texts = formats(summary(history=History(by_site=GroupedHistory(gone=(replace(FIXED, state=state),)))))
    assert f'<div class="verdict" style="--worst: var(--{banner})">' in texts[-1]
    assert {"1 failure without a proven fix" in text for text in texts} == {state == "not seen"}


def test_the_exception_of_a_broken_rule_follows_its_long_title():
    cause = f"the own rule of selector {'x' * 160} gave no verdict: kcontroller_check raised KeyError(3)"
    content = summary((replace(RUN, verdict="unknown"),), (replace(FAILURE, verdict="unknown", cause=cause),))
    assert "raised KeyError(3)" in overview_text(build_overview(content))


@pytest.mark.parametrize(("options", "warnings"), [("", 0), ('{"other": 1}', 1)])
def test_only_a_selector_of_every_reason_omits_its_idle_ones(options, warnings):
    acting = PluginCalls(RUN.setup, "mine", "offline", 3, 1, 0, options="", differed=2)
    agreeing = replace(acting, reason="preferred", differed=0)
    idle = replace(agreeing, reason="reassigned", calls=0)
    fourth = replace(acting, reason="controlled_shutdown", options=options)
    content = summary((RUN,), plugin_calls=(acting, agreeing, idle, fourth))
    for warning in ("never differed", "never called"):
        assert [text.count(warning) for text in formats(content)] == [warnings] * 3


@pytest.mark.parametrize(("calls", "words"), [(2, "8 calls, 4 differed"), (0, "never called")])
def test_a_plugin_has_one_line_and_its_reasons_are_folded(calls, words):
    reasons = ("offline", "preferred", "reassigned", "controlled_shutdown")
    rows = tuple(PluginCalls(RUN.setup, "mine", reason, calls, 1, 0, differed=calls // 2) for reason in reasons)
    for text in formats(summary(plugin_calls=rows)):
        top, fold, folded = text.partition("<details")
        assert top.count("selector mine") == 1
        assert f"selector mine: {words}" in top
        assert ("reassigned" in folded) == bool(fold)


@pytest.mark.parametrize(("others", "named"), [("controlled_shutdown=a, preferred=b", False), ("preferred=b", True)])
def test_an_idle_reason_is_no_warning(others, named):
    run = replace(RUN, setup=f"sim · selectors {others}, offline=mine, reassigned=mine")
    acting = PluginCalls(run.setup, "mine", "offline", 3, 1, 0, differed=2)
    idle = replace(acting, reason="reassigned", calls=0, differed=0)
    content = summary((run,), plugin_calls=(acting, idle))
    assert [line.style for line in build_overview(content).plugin_lines.rows] == [""]
    for text in formats(content):
        assert ("never called for reassigned" in text) == named


@pytest.mark.parametrize(
    ("selectors", "label"),
    [
        ("controlled_shutdown=a, offline=a, preferred=a, reassigned=a", "all=a"),
        ("controlled_shutdown=a, offline=a, preferred=a, reassigned=ab", "all=a, reassigned=ab"),
        ("offline=a, preferred=a", "offline=a, preferred=a"),
    ],
)
def test_a_label_names_a_selector_of_all_reasons_once(selectors, label):
    assert with_plain_options(f"selectors {selectors} · commit 1") == f"selectors {label} · commit 1"


def test_a_network_partition_is_renamed_only_for_display():
    content = summary(fault_kinds=(FaultKind(RUN.setup, "partition:all", 3, 1, 2, 2, 2, 1, 1, 1, 1),))

    assert "network partition:all" in report_md(content, build_overview(content))
    assert json.loads(json_of(content.runs, content))["faults"][0]["fault"] == "partition:all"
    assert fault_name("partition_move") == "partition_move"


def test_a_known_failure_shows_its_reason_and_date():
    failure = replace(FAILURE, known=1, known_reason="OPS-41, until 2027-06-01")
    for text in formats(summary((KNOWN,), (failure,))):
        assert "known: ops-41, until 2027-06-01" in text


def test_a_cut_table_keeps_its_warnings():
    runs = tuple(replace(RUN, setup=f"s{number:02}", mutant=str(number)) for number in range(30))
    calls = [PluginCalls(run.setup, "mine", "offline", int(number < 15), 1, 0) for number, run in enumerate(runs)]
    content = summary(runs, plugin_calls=tuple(calls))
    assert [text.count("never called") for text in formats(content)] == [15] * 3
    assert build_overview(content).plugin_lines.grid(10).footer.endswith("They include 5 warnings.")


@pytest.mark.parametrize("known", [0, 1])
def test_the_terminal_marks_known_failures(known: int) -> None:
    runs = (night(1, "violated"), night(2, "violated"))
    failures = (failure_in(runs[0], "old"), replace(failure_in(runs[1], "now"), known=known, runs=1))
    text = formats(summary(runs, failures))[0]

    assert ("1. now (violated as expected)" in text) == ("1 open known failure." in text) == bool(known)


@pytest.mark.slow
def test_unfolds_one_picture(tmp_path: Path) -> None:
    def unfolded(runs: list[Run], *failures: Failure) -> str:
        recovery = Recovery("process", "kill", 1, 0, 0, None, None, None, 1e3, (1e3,))
        content = summary_of(runs, failures=failures, recovery=(recovery,))
        page = page_html(content, build_overview(content))
        timeline = re.search(r'(?s)<details class="fold" open>.*?"story" open>.*?(seed \d+)', page)
        assert bool(timeline) + ("<h2>Election times" in page) + (')" open>' in page) == 1
        return timeline[1] if timeline else "recovery" if "<h2>Election times" in page else "failure"

    (tmp_path / "timeline.json").write_text(json.dumps(timeline_json(3)))
    packed = [
        replace(RUN, campaign=campaign, seed=faults, directory=str(faults), coverage={"injected_count": faults})
        for campaign, faults in (("a", 1), ("b", 2), ("b", 5), ("b", 3))
    ]
    held = [replace(run, location=str(tmp_path)) for run in packed]
    known = replace(KNOWN, seed=9, location=str(tmp_path))

    assert unfolded(held) == "seed 5"
    assert unfolded([held[1], *packed[2:]]) == "seed 2"
    assert unfolded(packed) == "recovery"
    assert unfolded([*held, known], replace(FAILURE, known=1)) == "seed 9"
    assert unfolded([*held, replace(known, known=None)], FAILURE) == "failure"
    assert unfolded([*held, known], replace(FAILURE, known=1), replace(FAILURE, verdict="unknown")) == "failure"


@pytest.mark.slow
def test_a_passing_night_fits_two_screens(tmp_path: Path, browser: Any) -> None:
    (tmp_path / "timeline.json").write_text(json.dumps(timeline_json()))
    counts = {"injected_count": 9, "injected_of": 9}
    runs = [replace(RUN, seed=n, setup=f"s{n % 9}", assignment=f"a{n % 9}", coverage=counts) for n in range(400)]
    names = [(run.setup, f"name-{n}") for run in runs[:9] for n in range(40)]
    content = summary_of(
        [replace(run, location=str(tmp_path)) for run in runs],
        history=History(by_site=GroupedHistory(gone=(FIXED,) * 20), nights=NIGHTS),
        invariants=tuple(Invariant(*name, "safety", 1, 1, 0, 0, 0, 1, None) for name in names),
        recovery=tuple(Recovery(*name, 1, 0, 0, None, None, None, 1e3, (1e3,)) for name in names[::20]),
        fault_kinds=tuple(FaultKind(*name, 1, 0, 1, 1, 1, 1, 1, 1, 1) for name in names),
        outages=Outages(tuple(FaultOutage(*name, applied=1) for name in names)),
        store=StoreCounts(added=400, stored=9000),
    )
    overview = build_overview(content)
    page = browser.new_page(viewport={"width": 1440, "height": 900})
    page.set_content(page_html(content, overview))

    assert page.evaluate("document.documentElement.scrollHeight") <= 1800
    for part in (".verdict", ".nights", ".news"):
        assert page.locator(part).evaluate("part => part.getBoundingClientRect().bottom") < 900
    page.set_viewport_size({"width": 390, "height": 800})
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    page.close()
    assert len(re.sub(r"(?s)</summary>.*?</details>", "", report_md(content, overview)).split()) < 300


@pytest.mark.parametrize(
    ("fields", "ending"),
    [
        ({"backend": "kafka", "kafka_release": "3.9.1 with controllers=2"}, "--kafka-release 3.9.1 --controllers 2"),
        ({"backend": "kafka", "kafka_release": "2.8.2"}, "--backend kafka --assignment striped --kafka-release 2.8.2"),
        ({"zookeeper": "zookeeper:3.8"}, "--zookeeper container --zookeeper-image zookeeper:3.8"),
        ({"backend": "sim", "zookeeper": "simulated"}, "--backend sim --assignment striped"),
    ],
)
def test_a_seed_is_run_with_its_kafka_release_and_zookeeper_image(fields: dict[str, str], ending: str) -> None:
    assert str(reproduce(replace(RUN, **fields)).command).endswith(ending)
    assert reproduce(replace(RUN, backend="of-a-later-release")).command is None


@pytest.mark.parametrize(
    ("stored", "words"),
    [
        (900, "covers 2 runs, 1 of them new to the store. the store holds 900; --all covers them all."),
        (2, "covers the whole store: 2 runs, 1 of them new."),
    ],
)
def test_names_the_part_of_the_store_that_it_covers(stored: int, words: str) -> None:
    for text in formats(summary((RUN, replace(RUN, seed=2)), store=StoreCounts(added=1, stored=stored))):
        assert words in text


def test_replays_a_directory_from_any_working_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "a b").mkdir()
    run = replace(RUN, directory="a b", location=str(tmp_path / "a b"))
    assert reproduce(run) == Reproduction(f"kcontroller replay '{tmp_path}/a b'")
    monkeypatch.chdir(tmp_path)
    assert reproduce(run) == Reproduction("kcontroller replay 'a b'")
    assert reproduce(replace(run, seed=None)).command is None


@pytest.mark.parametrize(("location", "why"), [(None, "the run is packed"), ("gone", "the run's directory is gone")])
def test_a_run_without_a_directory_is_run_from_its_seed(location: str | None, why: str) -> None:
    run = replace(RUN, location=location, mutant="KAFKA-1", selectors="offline=mine, preferred=noop", plugins="ours=1")
    found = reproduce(run)

    assert found.command == (
        "kcontroller campaign run smoke.toml --seeds 1 --mutant KAFKA-1 "
        "--assignment striped --selector offline=mine --selector preferred=noop"
    )
    assert PARSER.parse_args(shlex.split(found.command)[1:]).mutant == "KAFKA-1"
    assert found.note == f"{why}, so run its seed again with commit 4f2a91c and the plugins ours=1"
    content = summary_of([run])
    page = page_html(content, build_overview(content))
    assert f"No plot: {why}".replace("'", "&#39;") in page and found.command in page


def huge(root: Path, setups: int, text: str) -> Summary:
    """Every list is long, and so is every text. Escaping makes `text` longer still."""
    document = timeline_json(3)
    document["windows"][0]["events"] = [{"t_us": 1, "writer": text, "text": text, "witness": False}] * 100
    (root / "timeline.json").write_text(json.dumps(document))
    runs = tuple(
        replace(night(n % setups, "violated"), seed=n, campaign=f"{n}{text}", reason=text, notes=text, known=text)
        for n in range(600)
    )
    after = tuple(Consequence(f"{n}{text}", None, 1, text, text, 1) for n in range(30))
    details = {"seen": text, "expected": text, "where": text, "faults": (text,) * 9, "consequences": after}
    failures = [replace(failure_in(run, f"{run.seed}{text}"), location=str(root), **details) for run in runs]
    names = [(run.setup, f"{n}{text}") for run in runs[:setups] for n in range(8)]
    return summary_of(
        runs,
        failures=(*(replace(one, cause="cause 1") for one in failures[:setups]), *failures[setups:]),
        invariants=tuple(Invariant(*name, text, 1, 0, 1, 0, 0, 1, None) for name in names),
        recovery=tuple(Recovery(*name, 1, 1, 0, None, None, None, math.inf, (math.inf,)) for name in names),
        fault_kinds=tuple(FaultKind(*name, 1, 0, 1, 1, 1, 1, 1, 1, 1) for name in names),
        outages=Outages(tuple(FaultOutage(*name, applied=1) for name in names)),
        remarks=(text,) * 200,
        store=StoreCounts(added=1, stored=10**6),
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setups", "text"), [(5, "x"), (300, "word " * 400), (1, "\x1b" * 300)], ids=["short", "long", "escaped"]
)
def test_the_terminal_summary_fits_one_screen(tmp_path: Path, setups: int, text: str) -> None:
    lines = overview_text(build_overview(huge(tmp_path, setups, text))).splitlines()

    assert sum(math.ceil(len(line) / 118) for line in lines) <= SCREEN_LINES
    assert all(any(line.startswith(start) for line in lines) for start in ("VERDICT", "STORE", "  1. ", "     -> "))
    assert lines[-1].startswith("More in report.html: ") and "failures" in lines[-1]


@pytest.mark.slow
def test_the_page_stays_under_5_mb(tmp_path: Path) -> None:
    content = huge(tmp_path, 300, '"' * 2000)
    section = Section("ours", "big", "", text_table("a" * 20, [['"' * 200] * 20] * 100, [""] * 20), "A" * 400_000)
    overview = build_overview(content)
    page = page_html(content, overview, sections=[section] * 10)

    assert len(page.encode()) < MAX_BYTES == 5_000_000
    assert "its lists are shortened" in page and "kcontroller replay" in page
    assert len(report_md(content, overview, sections=[section] * 10).encode()) <= LIMIT
