"""A failure closes when it is fixed, and only then: uncommitted edits, excused seeds and renamed copies of a campaign."""

from dataclasses import replace

import pytest

from kcontroller_reports.aggregates.history.groups import Group
from kcontroller_reports.aggregates.history.origins import history_by_site
from kcontroller_reports.aggregates.history.revisions import Revisions
from kcontroller_reports.output.failure_fields import gone_fields
from kcontroller_reports.output.history_text import retest_text
from tests.tools.summaries import origin_text


def runs(*steps, **more):
    """A step is a commit, `+` if it is edited, and each seed's result: failed (F), held (.), excused (e), unchecked (n)."""
    groups = []
    for number, step in enumerate(steps):
        commit, results = step.split(" ", 1)
        for seed, result in enumerate(results):
            failed = result == "F"
            group = Group(
                base_setup="sim",
                setup=f"sim {commit.rstrip('+')}",
                campaign="gate",
                commit=commit.rstrip("+"),
                day="day 1",
                verdict="violated" if failed else "held",
                cause_key="x" if failed else None,
                violated=["x"] * failed,
                held=["x"] * (result == "."),
                excused=["x"] * (result == "e"),
                seeds=[seed],
                runs=1,
                first_us=number * 100 + seed,
                edited=commit.endswith("+"),
            )
            if result != " ":
                groups.append(replace(group, **more))
    return groups


def history_of(groups):
    return history_by_site(groups, Revisions(groups, ()))


@pytest.mark.parametrize("edited", ["c0+ ..", "c1+ .."])
def test_an_uncommitted_fix_closes_nothing(edited):
    history = history_of(runs("c0 FF", edited))

    (failure,) = history.open

    assert (failure.origin.state, history.gone) == ("first seen", ())
    assert retest_text(*failure.retests) == (
        "gate: failing seeds 0, 1 ran again with uncommitted edits, but could not show a fix"
    )


def test_a_fix_is_dated_by_the_commit_that_has_it():
    history = history_of(runs("c0 FF", "c1+ ..", "c2 .."))

    (gone,) = history.gone

    assert (gone.fixed_in.start, gone.fixed_in.end, history.open) == ("c0", "c2", ())


@pytest.mark.parametrize("between", ["c1+ FF", "c1+ ..", "c0+ FF"])
def test_a_break_is_dated_by_clean_runs(between):
    history = history_of(runs("c0 ..", between, "c2 FF"))

    (failure,) = history.open

    assert (failure.origin.broke_in.start, failure.origin.broke_in.end) == ("c0", "c2")
    assert {origin.first_bad.commit for origin in history.origins} == {"c2"}


def test_a_failure_of_edited_runs_names_no_commit():
    (failure,) = history_of(runs("c0 ..", "c1+ F.")).open

    assert origin_text(failure.origin) == "new | First failed: on day 1, with uncommitted edits"
    assert (failure.origin.first_commit, failure.origin.first_bad.commit, failure.origin.broke_in) == (None, None, None)


def test_edited_runs_repeat_the_open_failure_of_a_commit():
    history = history_of(runs("c0 ..", "c1 FF", "c2+ FF"))

    assert len(history.open) == 1
    assert [(one.state, one.first_bad.commit) for one in history.origins] == [("new", "c1"), ("still failing", "c1")]


def test_the_fix_of_a_commit_also_ends_the_failure_of_its_edited_runs():
    (origin,) = history_of(runs("c0 FF", "c0+ FF", "c1 ..")).origins

    assert (origin.state, origin.first_bad.commit, origin.edited) == ("fixed", "c0", False)


@pytest.mark.parametrize(
    ("steps", "is_open"),
    [
        pytest.param(("c0+ FF", "c0 .."), False, id="undone"),
        pytest.param(("c0+ FF", "c1 .."), False, id="next commit"),
        pytest.param(("c0+ FF", "c0 nn"), False, id="the edit had added the invariant"),
        pytest.param(("c0+ FF", "c1 FF", "c2 .."), False, id="committed and fixed"),
        pytest.param(("c0 ..", "c0+ FF"), True, id="earlier pass"),
        pytest.param(("c0 ..", "c1+ FF", "c0 .."), True, id="pass of an ancestor"),
        pytest.param(("c0+ FF", "c0+ .."), True, id="edited pass"),
        pytest.param(("c0+ FF", "c1 . "), True, id="one seed"),
        pytest.param(("c0+ FF", "c0 ..", "c0+ F."), True, id="again"),
        pytest.param(("c0 FF", "c1 ..", "c1+ FF"), True, id="after a fix"),
    ],
)
def test_a_later_clean_pass_closes_a_failure_of_edited_runs(steps, is_open):
    history = history_of(runs(*steps))

    assert len(history.open) == is_open
    assert any(not origin.has_ended for origin in history.origins) == is_open


@pytest.mark.parametrize(
    "steps", [("c0 FF", "c1 .e"), ("c0 FF", "c1 ee"), ("c0 FF", "c1 . ", "c2  e"), ("c0 .F", "c0 .e")]
)
def test_a_failure_whose_seeds_passed_or_are_excused_is_not_seen(steps):
    history = history_of(runs(*steps))

    (gone,) = history.gone

    assert (history.open, gone.state, gone.fixed_in) == ((), "not seen", None)
    assert list(gone_fields(gone))[1].text.endswith(", but a failing seed is now excused from the invariant")


@pytest.mark.parametrize(
    "steps", [("c0 FF", "c1 .n"), ("c0 FF", "c1  e"), ("c0 F.", "c1  e"), ("c0 e", "c0 F"), ("c0 e", "c1 F")]
)
def test_an_excuse_covers_only_its_seed_and_earlier_failures(steps):
    assert len(history_of(runs(*steps)).open) == 1


def of_file(groups, name, file, text):
    return [replace(group, campaign=name, campaign_file=file, campaign_sha256=text) for group in groups]


@pytest.mark.parametrize("site", [(), ("cost||KeyError|rank",)], ids=["limit", "plugin"])
@pytest.mark.parametrize("original", ["..", "  "], ids=["original runs on", "original pauses"])
def test_a_renamed_copy_of_a_campaign_keeps_its_history(site, original):
    east = runs("c0 ..", f"c1 {original}", f"c2 {original}")
    west = [replace(one, sites=site * bool(one.violated)) for one in runs("c0 FF", "c1 FF", "c2 ..")]
    groups = of_file(east, "east", "east.toml", "a")
    groups += of_file(west[:2], "east", "west.toml", "b") + of_file(west[2:], "west", "west.toml", "c")

    history = history_of(groups)

    assert history.open == ()
    assert [(gone.state, gone.first_bad.commit) for gone in history.gone] == [("fixed", "c0")]


def test_the_rename_of_a_copy_does_not_close_the_failure_of_the_original():
    groups = of_file(runs("c0 FF"), "east", "east.toml", "a")
    west = runs("c0 ..", "c1 ..", first_us=500)
    groups += of_file(west[:2], "east", "west.toml", "b") + of_file(west[2:], "west", "west.toml", "c")

    (failure,) = history_of(groups).open

    assert failure.origin.campaign == "east"
