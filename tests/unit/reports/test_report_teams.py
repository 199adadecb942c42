"""The history of failures against generated teams whose bugs are known, and the flags that tell configurations apart."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from kcontroller_chaos.search.batch_plan import batch_plans
from kcontroller_chaos.search.spec import RunSpec
from kcontroller_reports.aggregates.flags import passed_flags
from kcontroller_reports.aggregates.origins import history_by_site, released_history_by_key
from kcontroller_reports.aggregates.revisions import Revisions
from kcontroller_reports.formatting import with_plain_options
from kcontroller_reports.output.history_text import origin_text
from kcontroller_reports.output.status import failure_title
from tests.tools.team_nights import SEEDS, SITES, Bug, Commit, Job, Run
from tests.tools.team_reports import audit_teams, group_of, history_of

TABLE = '{"name":"cost","cost":{"0":3},"spare":[1,2]}'
BUG = Bug(SITES[0], frozenset(SEEDS), None, needs_fault=False)


@pytest.mark.slow
def test_no_statement_is_false_and_most_ranges_are_certain():
    false, counts = audit_teams(range(200))
    assert false == []
    assert counts["certain ranges"] > 0.7 * counts["open failures"]
    assert counts["fixes"] > 200


@pytest.mark.slow
def test_the_audit_rejects_a_history_without_sites_and_edits():
    false, _ = audit_teams(range(20), released_history_by_key)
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
    lucky = replace(passed, seeds=[2])
    many = replace(passed, commit="c2", seeds=range(3, 203), runs=200)
    history = history_by_time(failed, lucky, many)
    (gone,) = history.gone
    assert (gone.fixed_in.start, gone.fixed_in.end) == ("c0", "c2")
    assert origin_text(history.origins[0]).startswith("fixed at commit c1 (2026-03-02) or later")


def test_a_selector_that_declines_has_no_failed_call():
    assert failure_title("violated", "offline-selector-elects", "cost|||").endswith("the plugin cost chose no leader")


@pytest.mark.parametrize(("branch", "is_open"), [("main", False), ("feature", True)])
def test_a_stored_fix_counts_only_on_the_branch_of_the_report(branch, is_open):
    failed, passed = failure_and_pass()
    assert bool(history_of([failed, replace(passed, branch=branch)], 0).open) == is_open


@pytest.mark.parametrize(
    ("options", "flags"),
    [
        ({}, ()),
        ({"selectors": {"offline": json.loads(TABLE)}}, (("offline", TABLE),)),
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
