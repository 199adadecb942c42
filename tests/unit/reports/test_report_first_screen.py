"""What the first screen shows first, and whether its counts agree with its lists."""

import re
from dataclasses import replace

import pytest

from kcontroller_reports.aggregates.limits import LimitResult
from kcontroller_reports.aggregates.plugin_calls import PluginCalls
from kcontroller_reports.output.markdown import report_md
from kcontroller_reports.output.overview import build_overview, overview_text
from kcontroller_reports.output.page import page_html
from tests.tools.summaries import FAILURE, RUN, summary_of

VIOLATED = replace(RUN, verdict="violated")


def failing(*causes, runs=1, campaigns=1, **given):
    failures = [replace(FAILURE, cause=cause, cause_key=cause, runs=runs, seen="x " * 100) for cause in causes]
    others = [replace(RUN, campaign=f"other-{number}", run=str(number)) for number in range(1, campaigns)]
    return summary_of([VIOLATED] * runs + others, failures=failures, **given)


@pytest.mark.parametrize("count", [2, 3, 8, 30])
def test_the_terminal_counts_the_failures_that_it_omits(count):
    summary = failing(*(f"cause-{number}" for number in range(count)), campaigns=10)

    text = overview_text(build_overview(summary))

    assert f"FAILURES  {count} open failures." in text
    omitted = count - len(re.findall(r"(?m)^  \d+\. cause-", text))
    assert re.findall(r" failures \((\d+) of (\d+) not shown", text) == [(str(omitted), str(count))] * bool(omitted)
    assert (omitted == 0) == (count <= 3)
    assert re.search(r"(?m)^  campaign .*\n  smoke .*violated", text)


def test_the_campaigns_come_before_the_failures():
    summary = failing("stuck", campaigns=2)
    overview = build_overview(summary)

    for text in (overview_text(overview), report_md(summary, overview), page_html(summary, overview)):
        assert text.index("1 of 1 run held") < text.index("stuck")


@pytest.mark.parametrize(
    ("limit", "found"),
    [
        ("max_records_lost", "records_lost is 70 in total over 3 runs of smoke (limit: 20 per run)"),
        ("max_longest_outage_s", "longest_outage_s is 25 s at worst over 3 runs of smoke (limit: 20 s)"),
    ],
)
def test_a_missed_limit_gives_its_total_or_its_worst_value(limit, found):
    result = LimitResult(RUN.setup, "smoke", limit, 20, 3, 0, 3, 0, 0, 0, worst=25, total=70)

    elsewhere = replace(result, campaign="expects-it", missed=0, known=3)

    entries = build_overview(failing("stuck", limit, runs=3, limits=(result, elsewhere))).failures

    entry = entries[0 if limit == "max_records_lost" else 1]
    assert [field.text for field in entry.messages] == [found]
    assert [field.label for field in entry.context] == ["Seed 1"]


def test_the_terminal_shows_no_passing_campaign_in_place_of_a_failing_one():
    failed = [replace(VIOLATED, campaign=f"failing-{number}") for number in range(30)]
    passed = [replace(RUN, campaign=f"a-passing-{number}") for number in range(3)]

    text = overview_text(build_overview(summary_of([*failed, *passed])))

    assert "failing-0" in text and "a-passing" not in text
    assert "passing campaigns (3 of 3 not shown)" in text


@pytest.mark.parametrize(
    ("versions", "named"),
    [(["3.9"], ["ZooKeeper 3.9"]), (["unknown"], []), (["simulated", "unknown"], ["ZooKeeper simulated in 1 run"])],
)
def test_the_header_names_only_a_known_zookeeper(versions, named):
    overview = build_overview(summary_of([replace(RUN, zookeeper=version) for version in versions]))

    assert [part for part in overview.header if "ZooKeeper" in part] == named


@pytest.mark.parametrize(("placed", "banner"), [(0, "unknown"), (1, "held")])
def test_the_banner_warns_if_a_strategy_placed_nothing_in_all_runs_together(placed, banner):
    runs = [RUN, replace(RUN, setup="sim", backend="sim")]
    calls = (
        PluginCalls("process", "racked", None, 4, 1, 0, rejected=4),
        PluginCalls("sim", "racked", None, 4, 1, 0, rejected=4 - placed),
    )
    summary = summary_of(runs, plugin_calls=calls)
    overview = build_overview(summary)

    page = page_html(summary, overview)

    assert f'class="verdict" style="--worst: var(--{banner})"' in page
    for text in (page, report_md(summary, overview), overview_text(overview)):
        assert ("the strategy racked placed nothing" in text) == (not placed)
        assert "4 calls; rejected 4 of them" in text
