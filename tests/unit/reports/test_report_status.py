"""The head of a report: the verdict of the last tested commit, and which failures are current, new or past."""

from dataclasses import fields, replace

import pytest

from kcontroller_reports.aggregates.campaigns import CampaignRow
from kcontroller_reports.aggregates.current import current_setups
from kcontroller_reports.aggregates.drills import DrillFigures
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.history.values import (
    Absence,
    Gone,
    GroupedHistory,
    History,
    Missing,
    Night,
    Origin,
    Revision,
)
from kcontroller_reports.aggregates.summary import Setup, StoreCounts
from kcontroller_reports.output.status import (
    banner_outcome,
    build_status,
    findings,
    night_outcome,
    verdicts,
)
from tests.tools.summaries import summary_of

DAY = "2026-03-01"
NEXT_DAY = "2026-03-02"
NIGHT = Night(NEXT_DAY, "new", held=1, known=0, violated=0, inconclusive=0, missing=0, reported=True)
FIXED = Absence("new", NEXT_DAY, runs=4)
GONE = Gone("sim", "violated", "stuck", "fixed", Revision("old", DAY), Revision("old", DAY), FIXED)


def setup_at(commit, settings="sim", started=None, **outcomes):
    name = f"{settings} · commit {commit}" if commit else settings
    return Setup(name, name, altered=False, outcomes=outcomes, counts={}, commit=commit, last_started=started)


OLD = setup_at("old", violated=5)
NEW = setup_at("new", started=f"{NEXT_DAY}T03:00", violated=2, held=1)
LOCAL = setup_at(None, "process", violated=1)


def failure(setup, key="loss", **changed):
    empty = dict.fromkeys(field.name for field in fields(Failure))
    given = {
        "setup": setup.name,
        "verdict": "violated",
        "cause": key,
        "cause_key": key,
        "runs": 1,
        "known": 0,
        "setup_key": "",
        "plugin_bugs": (),
        "site": "",
        "campaigns": (),
        "consequences": (),
    }
    return Failure(**empty | given | changed)


def origin(setup, key="loss", state="new", **changed):
    first = {"first_commit": "first", "first_day": DAY, "first_campaign": "x", "earlier_runs": 1, "last_held": None}
    return Origin(
        setup.name, "violated", key, new=True, runs=1, revisions=1, last_day=DAY, state=state, **first, **changed
    )


def report(*failures, setups=(OLD, NEW, LOCAL), origins=(), gone=(), **more):
    history = History(commits=("older", "old", "new"), by_site=GroupedHistory(origins, gone), **more)
    return replace(summary_of([]), setups=setups, failures=failures, history=history)


def status_of(summary):
    return build_status(summary, [[finding] for finding in findings(summary)])


@pytest.mark.parametrize(
    ("outcomes", "known", "expected"),
    [
        ({"held": 1, "unknown": 0}, 0, {"held": "1 of 1 run held"}),
        ({"held": 2, "unknown": 1}, 0, {"unknown": "1 of 3 runs unknown", "held": "2 held"}),
        ({"violated": 2}, 1, {"violated": "2 of 2 runs violated (1 of them known)"}),
        ({"violated": 2}, 2, {"known": "2 of 2 runs violated as expected"}),
        ({"violated": 1, "unknown": 1}, 1, {"unknown": "1 of 2 runs unknown", "known": "1 violated as expected"}),
    ],
)
def test_the_worst_outcome_comes_first(outcomes, known, expected):
    assert verdicts(outcomes, known) == tuple(expected.items())


@pytest.mark.parametrize(
    ("outcomes", "missing", "expected"),
    [
        ({"held": 1}, False, "held"),
        ({"held": 1}, True, "unknown"),
        ({"known": 1}, True, "unknown"),
        ({"held": 1, "unfinished": 1}, False, "unknown"),
        ({"violated": 1}, True, "violated"),
    ],
)
def test_an_incomplete_report_does_not_pass(outcomes, missing, expected):
    assert banner_outcome(verdicts(outcomes), missing=missing) == expected


@pytest.mark.parametrize(("held", "expected"), [(1, "unknown"), (2, "held")])
def test_the_banner_is_green_only_if_a_drill_applied(held, expected):
    drill = DrillFigures("eviction", not_applicable=1)
    row = CampaignRow("0", "eviction", False, "", (), {"held": held}, 0, frozenset(), drill)
    assert banner_outcome(verdicts(row.outcomes, campaigns=[row]), missing=False) == expected


@pytest.mark.parametrize(
    ("counts", "expected"),
    [
        ({}, "held"),
        ({"known": 1}, "known"),
        ({"known": 1, "missing": 1}, "unknown"),
        ({"inconclusive": 1}, "unknown"),
        ({"violated": 1, "missing": 1}, "violated"),
    ],
)
def test_the_outcome_of_a_night(counts, expected):
    assert night_outcome(replace(NIGHT, **counts)) == expected


@pytest.mark.parametrize(("setups", "current"), [((OLD, NEW, LOCAL), [NEW, LOCAL]), ((OLD, LOCAL), [OLD, LOCAL])])
def test_the_last_commit_and_runs_without_one_are_current(setups, current):
    assert current_setups(report(setups=setups)) == current


def test_the_verdict_counts_only_the_last_commit():
    summary = report(failure(OLD, known=5), failure(NEW, known=1), failure(NEW, verdict="unknown", known=3))
    counts = "2 of 3 runs violated (1 of them known), 1 held"
    assert status_of(summary).latest == f"{counts} at the last tested commit new ({NEXT_DAY})"


def test_a_single_commit_has_no_verdict_of_its_own():
    status = status_of(report(setups=(NEW, LOCAL)))
    assert status.latest == ""
    assert status.verdicts == ()


@pytest.mark.parametrize(("setups", "count"), [((OLD, NEW), 6), ((NEW,), 7)])
def test_missing_runs_of_earlier_commits_are_listed_but_not_counted(setups, count):
    runs_by_commit = {"old": 1, "new": 2, None: 4}
    gaps = [Missing(commit, DAY, 9, runs, ("x",), "1", (), 1) for commit, runs in runs_by_commit.items()]
    status = status_of(report(setups=setups, missing=gaps))
    assert status.missing == f"{count} planned runs missing"
    assert len(status.gaps) == 3


def test_the_newest_failure_stands_for_those_with_its_cause():
    older = setup_at("older", "sim · plugins edited", violated=1)
    current = [failure(NEW, cause="loss of 3"), failure(LOCAL), failure(NEW, verdict="unknown")]
    summary = report(
        failure(older, "stuck"), failure(OLD, "stuck"), failure(OLD), *current, setups=(older, OLD, NEW, LOCAL)
    )
    found = findings(summary)
    assert [finding.failure for finding in found] == [*current, failure(OLD, "stuck")]
    assert [list(map(str, finding.history)) for finding in found] == [[], [], [], ["Last seen: at commit old"]]


def test_failures_without_a_key_differ_by_their_cause():
    assert len(findings(report(failure(NEW, cause_key=""), failure(NEW, "stuck", cause_key="")))) == 2


@pytest.mark.parametrize(
    ("setup", "history", "is_past"),
    [
        pytest.param(OLD, {}, False, id="no later run could show it"),
        pytest.param(OLD, {"gone": FIXED}, True, id="fixed"),
        pytest.param(
            OLD, {"gone": replace(FIXED, conclusive=False, same_seeds=False)}, False, id="may have been missed"
        ),
        pytest.param(OLD, {"gone": FIXED, "returned": Revision("new", NEXT_DAY)}, False, id="returned"),
        pytest.param(OLD, {"state": "past", "past": "campaign retired"}, True, id="retired"),
        pytest.param(NEW, {"gone": FIXED}, False, id="fixed only after the report's last commit"),
        pytest.param(NEW, {"gone": FIXED, "edited": True}, True, id="only with edits that were undone"),
        pytest.param(LOCAL, {"gone": FIXED}, True, id="fixed on a later day"),
    ],
)
def test_a_failure_is_past_only_if_later_runs_could_have_shown_it(setup, history, is_past):
    (finding,) = findings(report(failure(setup), origins=[origin(setup, **history)]))
    assert finding.past is is_past


def test_past_failures_come_last():
    summary = report(failure(LOCAL), failure(NEW), origins=[origin(LOCAL, gone=FIXED)])
    assert [finding.failure.setup for finding in findings(summary)] == [NEW.name, LOCAL.name]


@pytest.mark.parametrize(
    ("setup", "state", "nights", "shown"),
    [
        pytest.param(NEW, "new", [replace(NIGHT, day=DAY)], "new", id="last night"),
        pytest.param(NEW, "new", [replace(NIGHT, day=DAY), NIGHT], "", id="earlier night"),
        pytest.param(NEW, "new", [replace(NIGHT, reported=False)], "new", id="later night outside the report"),
        pytest.param(NEW, "new", [replace(NIGHT, commit="old")], "new", id="later night of another commit"),
        pytest.param(OLD, "back again", [], "", id="earlier commit"),
        pytest.param(OLD, "flaky", [], "flaky", id="other states stay"),
    ],
)
def test_a_failure_is_news_only_in_the_last_tested_night(setup, state, nights, shown):
    summary = report(failure(setup), origins=[origin(setup, state=state)], nights=nights)
    assert findings(summary)[0].state == shown


@pytest.mark.parametrize(
    ("failures", "text"),
    [
        ([failure(NEW, "stuck")], ""),
        ([failure(NEW)], "1 open failure, which is new."),
        ([failure(NEW), failure(NEW, "stuck", known=1)], "2 open failures, 1 of them new."),
        ([failure(OLD)], "No open failure. 1 failure occurred only in earlier runs."),
        (
            [failure(OLD), failure(NEW, "stuck", known=1)],
            "1 open known failure. 1 failure occurred only in earlier runs.",
        ),
    ],
)
def test_counts_the_current_new_and_past_failures(failures, text):
    assert status_of(report(*failures, origins=[origin(NEW)])).failures == text


def test_news_name_the_setup_only_if_several_have_the_cause():
    origins = [origin(NEW, state="back again", first_bad=Revision("new", NEXT_DAY)), origin(LOCAL, "stuck")]
    summary = report(failure(NEW, known=1), failure(LOCAL, "stuck"), origins=origins, gone=[GONE])
    (news,) = status_of(summary).news
    assert (news.state, news.title) == ("fixed", "stuck")
    assert list(map(str, news.fields)) == [
        f"Fixed: at commit new ({NEXT_DAY})",
        f"Absent: in 4 runs since {NEXT_DAY}",
        f"Last failed: at commit old ({DAY})",
        "Setup: sim",
    ]


@pytest.mark.parametrize(
    ("keys", "changes"), [("abcd", ()), ("abcde", ("1 more failure disappeared; see summary.json",))]
)
def test_news_beyond_four_of_a_kind_are_counted(keys, changes):
    failures = [failure(NEW, key) for key in keys]
    origins = [origin(NEW, key) for key in keys]
    gone = [replace(GONE, verdict="unknown", cause_key=key) for key in keys]
    status = status_of(report(*failures, origins=origins, gone=gone))
    assert [news.title for news in status.news] == [f"unknown: {key}" for key in "abcd"]
    assert status.changes == changes


@pytest.mark.parametrize(
    ("store", "text"),
    [
        (None, ""),
        (StoreCounts(2, 3), "This report covers the whole store: 3 runs, 2 of them new."),
        (
            StoreCounts(2, 4),
            "This report covers 3 runs, 2 of them new to the store. The store holds 4; --all covers them all.",
        ),
    ],
)
def test_says_how_much_of_the_store_it_covers(store, text):
    assert status_of(replace(report(setups=(NEW,)), store=store)).store == text


def test_a_report_on_several_branches_names_that_of_its_verdict():
    summary = replace(report(branch="fix"), branches=("fix", "main"))
    assert status_of(summary).commit.endswith(" on branch fix")
