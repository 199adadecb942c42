"""The history of failures against generated teams whose bugs are known, and the flags that tell configurations apart."""

import json
from dataclasses import replace

import pytest

from kcontroller_chaos.history import former
from kcontroller_chaos.search.batch_plan import batch_plans
from kcontroller_chaos.search.spec import RunSpec
from kcontroller_reports.aggregates.flags import passed_flags
from kcontroller_reports.aggregates.history.origins import history_by_site
from kcontroller_reports.aggregates.history.revisions import Revisions
from kcontroller_reports.formatting import with_plain_options
from kcontroller_reports.output.status import failure_title
from tests.tools.summaries import origin_text
from tests.tools.team_nights import SEEDS, SITES, Bug, Commit, Job, Run
from tests.tools.team_reports import audit_teams, group_of, history_of

TABLE = '{"name":"cost","cost":{"0":3},"spare":[1,2]}'
BUG = Bug(SITES[0], frozenset(SEEDS), None, needs_fault=False)


@pytest.mark.slow
def test_no_statement_is_false_and_most_ranges_are_certain():
    """One limit is exempt: without identical runs, a certain range blames commits for a library's upgrade."""
    # While a shard is lost, the last two seeds reword a line and change the schedules.
    false, counts = audit_teams([*range(100), 700807, 701708])
    assert false == []
    assert counts["certain ranges"] > 0.75 * counts["ranges"]
    assert counts["ranges"] > 0.75 * counts["open failures"]
    assert counts["formatted failures"] > 20
    assert counts["fixes"] > 70
    assert counts["upgrades noticed"] > 20


@pytest.mark.exhaustive
@pytest.mark.parametrize("depth", [1, 3])
def test_no_statement_is_false_in_a_shallow_clone(depth):
    assert audit_teams(range(15), depth=depth)[0] == []


@pytest.mark.exhaustive
def test_the_audit_rejects_a_history_without_sites_and_edits():
    def without_sites_and_edits(groups, revisions):
        return history_by_site([replace(group, sites=(), invocation=None) for group in groups], revisions)

    false, _ = audit_teams(range(20), without_sites_and_edits)
    for words in ("no failure of its own", "did not break in", "is open, although"):
        assert any(words in statement for statement in false)


def failure_and_pass(flag=None):
    """The second commit edits the selector's option in the campaign file."""
    bad = Commit("c0", [], {("quick", "weight"): 1, ("quick", "fault"): 0})
    good = Commit("c1", [bad], bad.tree | {("quick", "weight"): 0})
    failed = Run(0, "main", bad, Job("quick"), SEEDS, 1, {BUG.site[0]: BUG})
    return failed, Run(1, "main", good, Job("quick", flag), SEEDS, 1, {})


@pytest.mark.parametrize(("flag", "is_open"), [(None, False), (9, True)])
def test_an_edited_option_closes_a_failure_but_a_flag_does_not(flag, is_open):
    assert bool(history_of(failure_and_pass(flag), 1).open) == is_open


def test_other_options_close_no_failure_if_the_flags_are_unknown():
    groups = [replace(group_of(run, given=True), invocation=None) for run in failure_and_pass()]
    assert history_by_time(*groups).open


def history_by_time(*groups):
    return history_by_site(groups, Revisions(groups, ()))


@pytest.mark.parametrize(("file", "is_open"), [("/job-2/night.toml", False), ("/job-1/other.toml", True)])
def test_another_file_with_the_campaigns_name_is_no_edit(file, is_open):
    failed, passed = (group_of(run, given=True) for run in failure_and_pass())
    history = history_by_time(replace(failed, campaign_file="/job-1/night.toml"), replace(passed, campaign_file=file))
    assert bool(history.open) == is_open


def test_a_renamed_file_keeps_its_history():
    failed, passed = (replace(group_of(run, given=True), campaign_file="new.toml") for run in failure_and_pass())
    before = replace(failed, campaign_file="old.toml", commit="b", first_us=failed.first_us - 1)
    assert not history_by_time(before, failed, passed).open


def test_files_of_one_name_that_differ_at_a_commit_are_no_edits_of_each_other():
    failed, passed = (group_of(run, given=True) for run in failure_and_pass())
    failed = replace(failed, campaign_file="east/night.toml")
    passed = replace(passed, campaign_file="west/night.toml")
    assert history_by_time(failed, replace(passed, commit=failed.commit), passed).open


@pytest.mark.parametrize(
    ("plugin", "known", "is_hidden"), [("cost", False, True), ("other", False, False), ("cost", True, False)]
)
def test_a_plugins_unexpected_failure_may_hide_its_failure_of_another_invariant(plugin, known, is_hidden):
    failed, passed = (group_of(run, given=True) for run in failure_and_pass())
    other = "offline-selector-elects"
    later = replace(passed, verdict="violated", cause_key=other, violated=[other], sites=[f"{plugin}|||"], known=known)
    history = history_by_time(failed, later)
    assert any(entry.origin.hidden for entry in history.open) == is_hidden
    assert [gone.state for gone in history.gone] == ([] if is_hidden else ["fixed"])


def test_with_new_seeds_the_range_of_a_fix_ends_where_it_was_proved():
    failed, passed = (group_of(run, given=True) for run in failure_and_pass())
    lucky = replace(passed, seeds=[2], trials=())
    many = replace(passed, commit="c2", seeds=range(3, 203), runs=200, trials=())
    history = history_by_time(failed, lucky, many)
    (gone,) = history.gone
    assert (gone.fixed_in.start, gone.fixed_in.end) == ("c0", "c2")
    assert "Fixed: at commit c1 (2026-03-02) or later" in origin_text(history.origins[0])


def night(number, line="", *, commit=None, schedule=0, function="rank", seeds=(1,)):
    """Returns the runs of a night, which failed if it has a `line`. By default, it tests a new commit."""
    failed, passed = failure_and_pass()
    group = group_of(replace(failed if line else passed, night=number), given=True)
    commit = commit or f"c{number}"
    return replace(
        group,
        commit=commit,
        setup=commit,
        sites=[f"cost||KeyError|{function}"] if line else [],
        lines=[line] if line else [],
        seeds=seeds,
        identities=[hash((commit, seed, schedule)) for seed in seeds],
        trials=[(seed, schedule, group.first_us) for seed in seeds],
    )


def open_texts(*groups):
    return [origin_text(entry.origin) for entry in history_by_time(*groups).open]


def test_a_line_that_replaces_another_may_be_the_same_bug():
    _, second = open_texts(night(0), night(1, "a()"), night(2, "b()"))
    assert second.startswith("new | May have broken in: c0..c2")
    assert "may be the same bug as the earlier failure in `a()`" in second


def test_a_line_that_fails_after_the_fix_of_another_has_a_certain_range():
    (text,) = open_texts(night(0, "a()"), night(1), night(2, "b()"))
    assert text.startswith("new | Broke in: c1..c2")


def assertion(number, line, message, *, schedule=0, commit=None):
    """Returns the runs of a night in which an assertion failed."""
    raised = f"AssertionError:{message}".removesuffix(":") if line.endswith("(") else ""
    return replace(
        night(number, line, schedule=schedule, commit=commit),
        sites=["cost|own-rule|AssertionError|kcontroller_check"],
        traces=[f"{line}\n{raised}"],
        messages=[(1, schedule, [message])],
    )


@pytest.mark.parametrize(
    ("before", "after", "message", "schedule"),
    [
        ("assert(a!='x')", 'assert a != "x"  # why', "", 1),
        ("assert a != 0", "a != 0", "", 1),
        ("assert a, 'full'", "assert a, (", "full", 1),
        ("assert a, 'full'", "assert (", "full", 1),
        ("assert (", "assert a, (", "full", 0),
        ("assert a, 'full'", "assert b, 'full'", "full", 0),
    ],
)
def test_two_spellings_of_an_assertion_are_one_failure_with_one_fix(before, after, message, schedule):
    nights = night(0), assertion(1, before, message), assertion(2, after, message, schedule=schedule)
    (entry,) = history_by_time(*nights).open
    origin = entry.origin
    assert (origin.state, origin.line, origin.similar) == ("still failing", after, "")
    assert (origin.broke_in.start, origin.broke_in.end) == ("c0", "c1")
    assert [gone.state for gone in history_by_time(*nights, night(3, schedule=schedule)).gone] == ["fixed"]


@pytest.mark.parametrize(
    ("first", "second", "options"),
    [
        (("assert a, 'full'", "full"), ("assert (", "far"), {}),
        (("assert a, 'rule 1'", "rule 1"), ("assert (", "rule 2"), {}),
        (("assert a", ""), ("assert a and b", ""), {}),
        (("assert a", ""), ("assert (", ""), {}),
        (("assert all(a)", ""), ("assert all(", ""), {}),
        (("assert a == 'x y'", ""), ("assert a == 'xy'", ""), {}),
        (("assert (a or b) and c", ""), ("assert a or b and c", ""), {}),
        (("assert a, rack", "east"), ("assert b, rack", "east"), {}),
        (("assert a, 'full'", "full"), ("assert b, 'full'", "full"), {"schedule": 1}),
        (("assert a, 'full'", "full"), ("assert b, 'full'", "full"), {"commit": "c1"}),
    ],
)
def test_different_assertions_stay_two_failures(first, second, options):
    assert len(history_by_time(assertion(1, *first), assertion(2, *second, **options)).open) == 2


def test_a_start_that_two_assertions_share_does_not_join_them():
    whole = assertion(1, "assert a, 'full'", "full"), assertion(2, "assert b, 'far'", "far")
    history = history_by_time(*whole, assertion(3, "assert (", "full"), assertion(4, "assert (", "far"))
    assert {entry.origin.line for entry in history.open} >= {"assert a, 'full'", "assert b, 'far'"}


def test_a_long_assertion_without_a_message_has_no_certain_range_after_wrapping():
    line = "assert all(broker in partition.candidates for broker in choice.replicas)"
    (entry,) = history_by_time(night(0), assertion(1, line, ""), assertion(2, "assert all(", "")).open
    assert entry.origin.similar
    assert not entry.origin.last_held.conclusive


def test_a_renamed_function_keeps_its_failure():
    (text,) = open_texts(night(0), night(1, "a()"), night(2, "a()", function="cost_of"))
    assert text.startswith("still failing | May have broken in: c0..c1")


@pytest.mark.parametrize(("schedule", "count", "state"), [(0, 1, "fixed"), (1, 1, "not seen"), (1, 200, "fixed")])
def test_a_fix_needs_the_failing_schedule_or_enough_runs(schedule, count, state):
    history = history_by_time(night(0, "a()"), night(1, schedule=schedule, seeds=range(1, count + 1)))
    assert [gone.state for gone in history.gone] == [state]
    assert not history.open


def test_a_commit_that_held_and_later_only_fails_has_no_range():
    (text,) = open_texts(night(0), night(1), night(2, "a()", commit="c1"), night(3, "a()"))
    assert text.startswith("still failing | First failed: on 2026-03-03 | Note: identical runs")


def test_a_commit_that_holds_again_is_flaky():
    (text,) = open_texts(night(0), night(1, "a()", commit="c0"), night(2, commit="c0"))
    assert text == "flaky | First failed: at commit c0 (2026-03-02)"


def test_a_selector_that_declines_has_no_failed_call():
    assert failure_title("violated", "offline-selector-elects", "cost|||").endswith("the plugin cost chose no leader")


@pytest.mark.parametrize(
    ("seen", "ending"),
    [
        ("cost failed: the call did not return within 2.5 s; it was stuck at cost.py:3", "ran out of time after 2.5 s"),
        (
            "the batch of calls is slow: 3 of 90 calls returned within plugin_limit_s, which is 2 s",
            "ran out of time after 2 s",
        ),
        ("cost returned 7, which is not a choice", "failed"),
    ],
)
def test_the_title_of_a_failed_call_gives_an_exceeded_time_limit(seen, ending):
    title = failure_title("violated", "selector-results-valid", "cost|||", former.timeout_s(seen))
    assert title == f"selector-results-valid: a call of the plugin cost {ending}"


@pytest.mark.parametrize(("branch", "is_open"), [("main", False), ("feature", True)])
def test_a_stored_fix_counts_only_on_the_branch_of_the_report(branch, is_open):
    failed, passed = failure_and_pass()
    assert bool(history_of([failed, replace(passed, branch=branch)], 0).open) == is_open


@pytest.mark.parametrize(
    ("options", "flags"),
    [
        ({}, ()),
        ({"selectors": {"offline": json.loads(TABLE)}}, (("offline", TABLE),)),
        ({"selectors": {"offline": json.loads(TABLE)["name"]}}, (("offline", TABLE),)),
        ({"selectors": {"all": "mine"}}, (("all", "mine"),)),
        ({"assignment": "striped", "zookeeper_image": "zookeeper:3.8"}, (("assignment", "striped"),)),
        ({"assignment": "unrecorded"}, None),
    ],
)
def test_the_plan_shows_which_choices_were_flags(options, flags):
    spec = RunSpec(campaign="", file="nächtlich.toml", backend="process", plugins=("mine",), **options)
    plan, _ = batch_plans([(spec, [1]), (spec, [2, 3])], 1, 2, max_seconds=None, fail_fast=False)
    choices = {"selectors": {"offline": TABLE, "preferred": "mine"}, "assignment": "striped"}
    recorded = {"backend": "process", "plugins": ["mine"], "zookeeper": "zookeeper:3.8"}
    assert passed_flags(json.dumps(plan | choices | recorded)) == flags


def test_the_plan_of_a_stored_run_keeps_its_meaning():
    plan = {"batch": "c548aed1a6a0e3cc", "campaigns": [{"name": "night", "seeds": "1"}], "shards": 1}
    assert passed_flags(json.dumps(plan | {"backend": "sim", "plugins": ["policy"]})) == ()


def test_a_sentence_gives_options_in_words():
    assert with_plain_options(f'offline={TABLE} · x {{"') == 'offline=cost (cost: (0: 3), spare: 1 2) · x {"'
