"""Which reports have a table of campaigns, and how it fits a terminal."""

from dataclasses import replace

import pytest

from kcontroller_reports.output.overview import SCREEN_LINES, build_overview, overview_text
from tests.tools.summaries import FAILURE, RUN, summary

EXPLORE = replace(RUN, campaign="explore", campaign_file="builtin:explore")
PLUGINS = replace(RUN, campaign="plugins", campaign_file="builtin:plugins")


@pytest.mark.parametrize(
    ("runs", "titles"),
    [
        pytest.param((EXPLORE,), None, id="one built-in campaign"),
        pytest.param((RUN, replace(RUN, campaign_file=None)), None, id="a run without its file"),
        pytest.param((RUN, replace(RUN, setup="sim", backend="sim")), None, id="two setups"),
        pytest.param((PLUGINS, EXPLORE), ["builtin:explore", "builtin:plugins"], id="only built-in campaigns"),
        pytest.param((EXPLORE, RUN), ["smoke", "builtin:explore"], id="the user's come first"),
    ],
)
def test_only_several_campaigns_have_the_table(runs, titles):
    campaigns = build_overview(summary(runs)).campaigns
    assert (campaigns and [line.title for line in campaigns.table.rows]) == titles


def test_a_builtin_campaign_has_a_row_for_each_setup_that_the_user_chose():
    simulated = replace(EXPLORE, setup="sim", backend="sim")
    rows = build_overview(summary((RUN, EXPLORE, simulated))).campaigns.table.rows
    assert [line.setup for line in rows] == ["process", "process", "sim"]


def test_the_terminal_keeps_the_campaign_that_failed_and_counts_the_others():
    held = [replace(RUN, campaign=f"c{number:02}") for number in range(40)]
    lines = overview_text(build_overview(summary((*held, replace(RUN, verdict="violated"))))).splitlines()
    shown = sum("1 of 1 run held" in line for line in lines)
    assert len(lines) <= SCREEN_LINES
    assert "smoke 1 of 1 run violated not measured not measured" in [" ".join(line.split()) for line in lines]
    assert f"campaigns ({40 - shown} of 40 not shown)" in lines[-1]


def test_a_failure_of_two_campaigns_counts_the_runs_of_each():
    failure = replace(FAILURE, runs=2, campaigns=(("explore", "builtin:explore", 1), ("smoke", "smoke.toml", 1)))
    runs = (replace(RUN, verdict="violated"), replace(EXPLORE, verdict="violated"), EXPLORE, PLUGINS)
    (shown,) = build_overview(summary(runs, (failure,))).failures
    assert shown.frequency == "in 1 of 1 run of smoke, 1 of 2 runs of builtin:explore"


def test_a_narrow_terminal_shortens_no_count_and_keeps_its_width():
    verdicts = ["violated", *["unknown"] * 13, "held"]
    runs = [replace(RUN, campaign="a-campaign-with-a-rather-long-name", verdict=verdict) for verdict in verdicts]
    text = overview_text(build_overview(summary((*runs, EXPLORE))), width=80)
    assert "1 of 15 runs violated, 13 unknown, 1 held" in " ".join(text.split())
    assert max(map(len, text.splitlines())) <= 80


def test_a_violated_campaign_stands_above_an_unknown_one():
    runs = replace(RUN, campaign="a", verdict="unknown"), replace(RUN, campaign="b", verdict="violated")
    assert [line.title for line in build_overview(summary(runs)).campaigns.table.rows] == ["b", "a"]
