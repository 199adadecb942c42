"""What makes the latest night incomplete, and how the report shows it."""

import json
import re
from dataclasses import replace
from io import BytesIO
from xml.etree import ElementTree

import pytest

from kcontroller_reports.aggregates.history.missing import BATCH_US, Part, missing_runs
from kcontroller_reports.aggregates.history.shortfalls import Alike, Shortfall, shortfalls
from kcontroller_reports.aggregates.history.values import History, Night
from kcontroller_reports.aggregates.summary import StoreCounts
from kcontroller_reports.output.junit import write_junit
from kcontroller_reports.output.overview import build_overview, overview_text
from kcontroller_reports.output.page import page_html
from kcontroller_reports.output.shortfall_text import shortfall_text
from tests.tools.summaries import RUN, summary

ONE = Part("batch", [("smoke", "1..4")], 1, 2, 0, planned_us=0, day="2026-03-01", seeds=None, last_us=60 * 10**6)
TWO = replace(ONE, shard=2, planned_us=1)
CUT = replace(ONE, seeds=[1])
BOTH = [("smoke", "1..4"), ("gate", "1..4")]
WHOLE = replace(ONE, batch="whole", shards=1, planned_us=5)
GATE = replace(WHOLE, campaigns=[("gate", "1..4")])


def runs_of(part, *, calls=None, rejected=0, **changes):
    """The two runs of a job. With `calls`, they name a strategy."""
    name = part.campaigns[part.campaign][0]
    usage = None
    if calls is not None:
        named = {"seeds": 4, "entries": [{"kind": "assignment", "names": ["mine"], "may_be_unused": False}]}
        counts = {"calls": calls, "rejected": rejected, "placed_by_default": rejected}
        entry = {"kind": "assignment", "name": "mine", "reason": None, **counts}
        usage = json.dumps({"named": named, "invariants": [], "plugin_calls": [entry]})
    job = part.batch, part.planned_us, part.shard, part.pipeline
    seeds = [part.shard, part.shard + 2]
    return replace(Alike(*job, name, f"{name}.toml", False, True, usage, 2, seeds, part.planned_us), **changes)


def judge(*parts):
    return shortfalls([runs_of(part) for part in parts], parts)


@pytest.mark.parametrize(
    ("parts", "lacking"),
    [
        pytest.param([ONE, TWO], {}, id="complete"),
        pytest.param([ONE], {"smoke": 2}, id="lost shard"),
        pytest.param([CUT, TWO], {"smoke": 1}, id="killed between runs"),
        pytest.param([replace(CUT, max_seconds=60), TWO], {}, id="out of time"),
        pytest.param([replace(CUT, max_seconds=600), TWO], {"smoke": 1}, id="killed before the limit"),
        pytest.param([replace(CUT, max_seconds=60)], {"smoke": 2}, id="out of time, and a lost shard"),
        pytest.param([replace(CUT, fail_fast=True, failed=True), TWO], {}, id="fail fast"),
        pytest.param([replace(WHOLE, campaigns=BOTH, max_seconds=1)], {"gate": 4}, id="no time for a campaign"),
        pytest.param([ONE, WHOLE], {}, id="a newer command"),
        pytest.param([ONE, GATE], {"smoke": 2}, id="a newer command of another campaign"),
        pytest.param([replace(WHOLE, planned_us=-1), ONE], {"smoke": 2}, id="an older command"),
        pytest.param([ONE, TWO, replace(CUT, planned_us=2)], {"smoke": 1}, id="a killed repeat"),
        pytest.param([ONE, TWO, replace(ONE, planned_us=2 * BATCH_US)], {"smoke": 2}, id="the next night"),
        pytest.param([replace(ONE, pipeline="1"), replace(GATE, pipeline="2")], {}, id="an older pipeline"),
        pytest.param([replace(ONE, pipeline="1"), replace(WHOLE, pipeline="1")], {"smoke": 2}, id="one pipeline"),
    ],
)
def test_missing_runs_count_only_in_the_latest_night(parts, lacking):
    assert dict(pair for found in judge(*parts) for pair in found.lacking) == lacking


def test_an_unfinished_run_counts_until_its_shard_is_repeated():
    runs = [runs_of(ONE, unfinished=True, passed=False, runs=1), runs_of(TWO)]
    assert shortfalls(runs, [ONE, TWO]) == [Shortfall("unfinished", "1 run of smoke did not finish")]
    again = replace(ONE, planned_us=2)
    assert shortfalls([*runs, runs_of(again)], [ONE, TWO, again]) == []


@pytest.mark.parametrize(("pipeline", "last_us", "count"), [(None, 9, 1), (None, -9, 0), ("1", -9, 1)])
def test_an_unfinished_run_without_a_plan_counts_if_it_is_the_last_or_in_the_pipeline(pipeline, last_us, count):
    held = runs_of(ONE, batch=None, pipeline=pipeline)
    assert len(shortfalls([held, replace(held, unfinished=True, last_us=last_us)], [])) == count


@pytest.mark.parametrize(
    ("second", "expected"),
    [
        ({"calls": 0}, ["no run called the assignment strategy mine"]),
        ({"calls": 1}, []),
        ({"calls": 0, "passed": False}, []),
        ({"calls": 0, "seeds": [2]}, []),
        ({"calls": 1, "rejected": 1}, ["the assignment strategy mine placed nothing"]),
    ],
)
def test_usage_is_judged_over_all_shards(second, expected):
    found = shortfalls([runs_of(ONE, calls=0), runs_of(TWO, **second)], [ONE, TWO])
    assert [shortfall.text.splitlines()[0].partition(":")[0] for shortfall in found] == expected


@pytest.mark.parametrize(
    ("kind", "names", "problem"),
    [
        ("module", ["my_plugins", "mine"], "no run chose a selector or strategy of --plugin my_plugins"),
        ("threshold", ["choices_differed"], "`choices_differed` has no effect"),
        ("selector", ["mine"], "the selector mine never differed from the built-in rule"),
    ],
)
def test_a_choice_in_one_shard_is_enough(kind, names, problem):
    def shard(part, plugin_calls):
        named = {"seeds": 4, "entries": [{"kind": kind, "names": names, "may_be_unused": False}]}
        return runs_of(part, usage=json.dumps({"named": named, "invariants": [], "plugin_calls": plugin_calls}))

    differing = {"kind": "selector", "name": "mine", "reason": "offline", "options": "[0]", "calls": 1, "differed": 1}
    idle = [differing | {"differed": 0}] if kind == "selector" else []

    (found,) = shortfalls([shard(ONE, idle), shard(TWO, idle)], [ONE, TWO])
    assert found.text.startswith(problem)
    assert shortfalls([shard(ONE, idle), shard(TWO, [differing])], [ONE, TWO]) == []


def test_junit_has_an_error_in_place_of_the_skipped_case():
    found = [*judge(ONE), Shortfall("plugin", "it raised"), Shortfall("unfinished", "its run has a case")]
    write_junit(file := BytesIO(), (), (), missing_runs([ONE])[0], found)
    suites = ElementTree.fromstring(file.getvalue())
    assert suites.get("errors") == "2"
    assert [error.get("message") for error in suites.iter("error")] == [shortfall_text(found[0]), "it raised"]
    assert not list(suites.iter("skipped"))


def test_incomplete_campaigns_are_amber_and_first():
    killed = replace(RUN, campaign="killed", verdict="unknown", unfinished=True)
    others = [replace(RUN, campaign=name, campaign_file=f"{name}.toml") for name in ("all", "lost", "unused")]
    content = summary((killed, replace(RUN, campaign="killed"), *others))
    content = replace(content, campaigns=tuple(replace(row, batches=frozenset("b")) for row in content.campaigns))
    found = [
        Shortfall("missing", batch="b", lacking=(("lost", 5), ("never", 2))),
        Shortfall("unused", "no run called it", ("unused.toml",)),
    ]
    rows = build_overview(content, found).campaigns.table.rows
    assert [(row.title, row.runs.text, row.runs.style) for row in rows] == [
        ("killed", "1 of 2 runs held, 1 did not finish", "unknown"),
        ("lost", "1 of 1 run held, 5 missing", "unknown"),
        ("unused", "1 of 1 run held, a plugin or limit was never used", "unknown"),
        ("never", "2 runs missing", "unknown"),
        ("all", "1 of 1 run held", "held"),
    ]


@pytest.mark.parametrize("found", [Shortfall("plugin", "it raised"), Shortfall("unused", "it is idle"), *judge(ONE)])
def test_the_banner_is_amber_and_gives_the_reason(found):
    content = summary()
    page = page_html(content, build_overview(content, [found]))
    assert '"--worst: var(--unknown)"' in page
    assert shortfall_text(found)[-8:] in page


def test_a_killed_run_of_an_earlier_commit_makes_the_banner_amber():
    killed = replace(RUN, setup="old", commit="a" * 40, campaign="killed", verdict="unknown", unfinished=True)
    content = summary((killed, replace(RUN, commit="b" * 40, started="2030-01-01T00:00:00Z")))
    overview = build_overview(content, [Shortfall("unfinished", "1 run of killed did not finish")])
    assert overview.status.verdicts == (("held", "1 of 1 run held"),)
    assert overview.status.gaps == ("1 run of killed did not finish",)
    assert '"--worst: var(--unknown)"' in page_html(content, overview)


def test_a_lost_shard_of_an_earlier_commit_has_one_line():
    lost = replace(ONE, commit="a" * 40)
    runs = replace(RUN, setup="old", commit="a" * 40), replace(RUN, commit="b" * 40, started="2030-01-01T00:00:00Z")
    content = summary(runs, history=History(missing=missing_runs([lost])[0]))
    status = build_overview(content, judge(lost)).status
    assert (len(status.gaps), status.untested) == (1, "planned runs missing")


def test_a_killed_run_has_one_name_on_the_whole_page():
    night = Night("2026-03-01", None, held=1, known=0, violated=0, inconclusive=0, missing=0, reported=True)
    nights = night, replace(night, day="2026-03-02", unfinished=1)
    content = summary((RUN, replace(RUN, verdict="unknown", unfinished=True)), history=History(nights=nights))
    page = page_html(content, build_overview(content))
    assert "2026-03-02: 1 did not finish, 1 held" in page
    assert ">unfinished<" not in page


def test_the_table_of_setups_names_a_killed_run_alike():
    content = summary((RUN, replace(RUN, setup="sim", verdict="unknown", unfinished=True)))
    overview = build_overview(content)
    assert re.search(r"runs +did not finish +held", overview_text(overview))
    assert ">unfinished<" not in page_html(content, overview)


def test_a_new_store_says_that_its_history_starts_here():
    assert "its history starts here" in overview_text(build_overview(summary(store=StoreCounts(added=1, stored=1))))
