"""Episodes of failures: examples, and generated histories against a reference that looks at single runs."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from math import comb

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from kcontroller_reports.aggregates.history.groups import Group
from kcontroller_reports.aggregates.history.nights import nights_of
from kcontroller_reports.aggregates.history.origins import history_by_site
from kcontroller_reports.aggregates.history.revisions import Revisions
from kcontroller_reports.aggregates.history.values import Gone, Origin
from kcontroller_reports.output.failure_fields import gone_fields
from kcontroller_reports.output.history_text import retest_text
from tests.tools.summaries import origin_text

#: Seed by seed: the invariant `x` is violated (F), held (.), or was not exercised (n); the run is unknown (u) or absent.
SYMBOLS = "F.nu "
DAY_US = 86_400 * 10**6
Ancestors = Sequence[tuple[str, str | None]]


def group(commit: int, seed: int, symbol: str, night: int | None = None, **more: object) -> Group:
    night = commit if night is None else night
    verdict = {"F": "violated", "u": "unknown"}.get(symbol, "held")
    failed = ["x"] * (symbol == "F")
    one = Group(
        "sim", f"sim {commit}", "nightly", f"c{commit}", f"day {night:02}", verdict, "x" if failed else None, failed,
        ["x"] * (symbol in ".u"), [seed], 1, night * 1000 + seed, sound=symbol != "u", committed=f"{commit:02}",
    )  # fmt: skip
    return replace(one, **more)


def nights(*commits: str, **more: object) -> list[Group]:
    return [
        group(commit, seed, symbol, **more)
        for commit, symbols in enumerate(commits)
        for seed, symbol in enumerate(symbols)
        if symbol != " "
    ]


def with_site(groups: list[Group]) -> list[Group]:
    """A plugin's failure has one history for all campaigns."""
    return [replace(one, sites=["cost||KeyError|rank"] * len(one.violated)) for one in groups]


def evaluate(groups: list[Group], ancestors: Ancestors = ()) -> tuple[list[Origin], tuple[Gone, ...]]:
    history = history_by_site(groups, Revisions(groups, ancestors))
    origins = [one for one in history.origins if one.cause_key == "x"]
    return origins, tuple(one for one in history.gone if one.cause_key == "x")


def answers(groups: list[Group], ancestors: Ancestors = ()) -> list[tuple[object, ...]]:
    """For each bad commit: the state, and the first bad, last good and fixing commit."""
    return [
        (
            one.state,
            one.first_bad and one.first_bad.commit,
            *(each.commit if each and each.conclusive else None for each in (one.last_held, one.gone)),
        )
        for one in evaluate(groups, ancestors)[0]
    ]


@pytest.mark.parametrize(
    ("commits", "expected"),
    [
        (["F"], ("first seen", "c0", None, None)),
        ([".", "F"], ("new", "c1", "c0", None)),
        ([".", "F", "F"], ("still failing", "c1", "c0", None)),
        ([".", "F", "."], ("fixed", "c1", "c0", "c2")),
        ([".", "F", ".", "F"], ("back again", "c3", "c2", None)),
        ([".", "F", ".", "F", "F"], ("still failing", "c3", "c2", None)),
        ([".", "u", "n", "F"], ("new", "c3", "c0", None)),
        ([".", "F", "u", "n", "F"], ("still failing", "c1", "c0", None)),
        (["..", ".F", ". ", ".F"], ("still failing", "c1", "c0", None)),  # a lost shard
        (["..", ".F", *[". "] * 200], ("not seen", "c1", "c0", None)),
        (["FF", ". ", " ."], ("fixed", "c0", None, "c2")),
        (["F.", ".F", ".."], ("not seen", "c0", None, None)),  # it moves between seeds
        (["..", "  .F", "    .."], ("not seen", "c1", None, None)),  # new seeds each night
        (["." * 5, " " * 5 + "F" * 5, " " * 10 + "." * 5], ("fixed", "c1", "c0", "c2")),  # p = 1/252
        (["." * 4, " " * 4 + "F" * 4, " " * 8 + "." * 4], ("not seen", "c1", None, None)),  # p = 1/70
    ],
)
def test_the_state_at_the_last_bad_commit(commits: list[str], expected: tuple[object, ...]) -> None:
    assert answers(nights(*commits))[-1] == expected


@pytest.mark.parametrize(
    ("commits", "state"),
    [(["F.", ".."], "not seen"), (["F.", "F.", ".."], "fixed"), (["FF", ".."], "fixed"), (["F.", "..", "F."], "flaky")],
)
def test_one_failure_on_real_nodes_does_not_show_that_its_seed_reproduces_it(commits: list[str], state: str) -> None:
    assert answers(nights(*commits, simulated=False))[-1][0] == state


def test_only_identical_runs_with_both_results_are_flaky() -> None:
    failed = [*nights("."), group(1, 0, "F", identities=[7])]
    assert answers([*failed, group(1, 0, ".", identities=[7])])[0][0] == "flaky"
    assert answers([*failed, group(1, 0, ".", identities=[8])])[0][0] == "new"


def test_a_failure_is_new_for_one_night_of_its_commit() -> None:
    assert answers([*nights(".", "F"), group(1, 0, "F", night=2)]) == [("still failing", "c1", "c0", None)]


def test_runs_without_a_commit_count_only_before_the_first_commit() -> None:
    first, *rest = nights(".", "F", ".", "F")
    groups = [replace(first, commit=None), rest[0], replace(rest[1], commit=None), rest[2]]
    last = evaluate(groups)[0][-1]
    assert origin_text(last) == "still failing | First failed: at commit c1 (day 01) | Last good: on day 00, in 1 run"


def test_a_fix_is_news_in_the_report_that_shows_it() -> None:
    def gone(*commits: str) -> list[str]:
        groups = [replace(one, given=one.commit == f"c{len(commits) - 1}") for one in nights(*commits)]
        return [" | ".join(map(str, gone_fields(one))) for one in evaluate(groups)[1]]

    last_bad = " | Last failed: at commit c0 (day 00)"
    not_seen = "Not seen: at commit c1 (day 01) or later"
    absent = " | Absent: in 1 run since day 01 without some failing seeds, which may have missed it"
    assert gone(".F", ". ") == gone("FF", ". ") == [not_seen + absent + last_bad]
    assert gone(".F", ". ", "..") == ["Fixed in: c0..c2 | Absent: in 2 runs since day 02"]
    assert gone(".F", "..", "..") == gone(".F", "uu") == []


@pytest.mark.parametrize(
    ("stored", "tonight", "is_open"),
    [
        pytest.param({}, {}, False, id="fixed"),
        pytest.param({}, {"base_setup": "other"}, True, id="passed with another placement"),
        pytest.param({}, {"base_setup": "other", "first_us": 36 * DAY_US}, False, id="placement left"),
        pytest.param({}, {"campaign": "other"}, True, id="campaign absent"),
        pytest.param({}, {"seeds": [5]}, True, id="shard lost"),
        pytest.param({}, {"sound": False}, True, id="killed"),
        pytest.param({}, {"setup_key": "other"}, True, id="setup absent"),
        pytest.param({"commit": None}, {"commit": None, "campaign": "other"}, True, id="no commits"),
        pytest.param({}, {"campaign": "other", "first_us": 36 * DAY_US}, False, id="campaign retired"),
        pytest.param({}, {"setup_key": "other", "first_us": 36 * DAY_US}, False, id="setup left"),
        pytest.param({"altered": True}, {"setup_key": "other"}, False, id="mutant"),
    ],
)
def test_a_stored_failure_is_open_until_it_is_fixed_or_past(stored, tonight, is_open):
    groups = [replace(group(0, 0, "F", given=False), **stored), replace(group(1, 0, "."), **tonight)]
    assert bool(history_by_site(groups, Revisions(groups, ())).open) == is_open


@pytest.mark.parametrize(("file", "is_open"), [(None, False), ("edited", True)])
def test_an_edit_of_one_campaign_fixes_no_other_campaign(file, is_open):
    groups = [group(0, 0, "F", campaign="weekly"), *nights("F", "F"), group(2, 0, ".", campaign_sha256=file)]
    groups = with_site(groups)
    assert bool(history_by_site(groups, Revisions(groups, ())).open) == is_open


@pytest.mark.parametrize(
    ("commits", "text"),
    [
        (("FFFF", " ..."), "3 of its 4 failing seeds no longer show this failure; seed 0 did not run"),
        (("FFF.", ".   ", " .  "), "2 of its 3 failing seeds no longer show this failure; seed 2 did not run"),
        (
            ("FFFF", ".un "),
            "1 of its 4 failing seeds no longer shows this failure; "
            "seeds 1, 2 ran again, but could not show a fix; seed 3 did not run",
        ),
        (("F.", " ."), "failing seed 0 did not run again"),
        (("F" * 30,), "failing seeds 0, 1, 2, 3, 4 and 25 more did not run again"),
    ],
)
def test_an_open_failure_states_what_became_of_its_seeds(commits, text):
    groups = nights(*commits)
    (failure,) = (one for one in history_by_site(groups, Revisions(groups, ())).open if one.origin.cause_key == "x")
    assert [retest_text(retest) for retest in failure.retests] == [f"nightly: {text}"]


def test_a_seed_that_held_later_at_the_same_commit_has_run():
    groups = [
        group(0, 0, "F", night=1),
        group(0, 0, ".", night=2),
        group(0, 1, ".", night=0),
        group(0, 1, "F", night=1),
    ]
    (failure,) = history_by_site(groups, Revisions(groups, ())).open
    expected = "nightly: 1 of its 2 failing seeds no longer shows this failure; seed 1 did not run"
    assert retest_text(*failure.retests) == expected


@pytest.mark.parametrize("commit", [0, 1], ids=["same commit", "next commit"])
@pytest.mark.parametrize("tonight", ["FF", "F ", " ."])
def test_an_upgrade_that_edits_a_builtin_campaign_keeps_one_open_failure(commit, tonight):
    builtin = {"campaign_file": "builtin:explore", "setup_key": "sim"}
    groups = nights("FF", campaign_sha256="old", given=False, **builtin)
    for seed, symbol in enumerate(tonight):
        if symbol != " ":
            groups.append(group(commit, seed, symbol, night=1, campaign_sha256="new", **builtin))
    (failure,) = history_by_site(groups, Revisions(groups, ())).open
    assert failure.origin.first_day == "day 00"


def test_a_fix_closes_a_failure_although_an_upgrade_edited_its_builtin_campaign():
    builtin = {"campaign_file": "builtin:explore", "setup_key": "sim"}
    groups = nights("FF", campaign_sha256="old", given=False, **builtin)
    groups += [group(1, seed, ".", campaign_sha256="new", **builtin) for seed in (0, 1)]
    history = history_by_site(groups, Revisions(groups, ()))
    assert history.open == ()
    assert [gone.state for gone in history.gone] == ["fixed"]


def test_a_failure_whose_fix_is_not_proven_stays_listed():
    groups = nights("F.", "..", "..", simulated=False)
    assert [gone.state for gone in history_by_site(groups, Revisions(groups, ())).gone] == ["not seen"]


def test_nights_count_each_run_once_and_leave_out_mutants() -> None:
    groups = [*nights("..", "F.u"), group(1, 3, "F", known=True), group(1, 4, "F", altered=True)]
    groups.append(group(1, 0, "F", counted=False))
    _, last = nights_of(groups, {("day 01", "c1"): 3})
    assert (last.held, last.known, last.violated, last.unfinished, last.missing) == (1, 1, 1, 1, 3)


@dataclass
class Reference:
    """The rules for simulated runs of one campaign, over a table of commits by seeds."""

    table: list[str]

    def seeds(self, commits: list[int], symbols: str) -> list[int]:
        return [seed for commit in commits for seed, symbol in enumerate(self.table[commit]) if symbol in symbols]

    def improbable(self, bad: list[int], passes: list[int], *, distinct: bool) -> bool:
        failed, ran = self.seeds(bad, "F"), self.seeds(bad, "F.")
        if distinct:
            failed, ran, passes = list(set(failed)), list(set(ran)), list(set(passes) - set(ran))
        return Fraction(comb(len(ran), len(failed)), comb(len(ran) + len(passes), len(failed))) < Fraction(1, 100)

    def fix(self, bad: list[int], until: int) -> int | None:
        needed, gap = set(self.seeds(bad[-1:], "F")), list(range(bad[-1] + 1, until))
        for end in range(1, len(gap) + 1):
            passes = self.seeds(gap[:end], ".")
            reliable = needed - set(self.seeds(bad, "."))
            if needed <= set(passes) and (reliable or self.improbable(bad, passes, distinct=False)):
                return min(at for at in gap if needed <= set(self.seeds([one for one in gap if one <= at], ".")))
            if self.improbable(bad, passes, distinct=True):
                return min(at for at in gap if set(self.seeds([at], ".")) - set(self.seeds(bad, "F.")))
        return None

    def answers(self) -> list[tuple[object, ...]]:
        failing = [commit for commit, row in enumerate(self.table) if "F" in row]
        result, bad, previous = list[tuple[object, ...]](), list[int](), -1
        for commit, following in zip(failing, [*failing[1:], len(self.table)], strict=False):
            bad.append(commit)
            if (fix := self.fix(bad, following)) is None and commit != failing[-1]:
                continue
            reliable = set(self.seeds(bad[:1], "F")) - set(self.seeds(bad, "."))
            good = [
                f"c{at}"
                for at in range(previous + 1, bad[0])
                if reliable & set(passes := self.seeds([at], ".")) or self.improbable(bad, passes, distinct=True)
            ]
            for at in bad:
                state = "new" if "." in "".join(self.table[:at]) else "first seen"
                state = "still failing" if at != bad[0] else "back again" if previous >= 0 else state
                state = "fixed" if fix else "not seen" if "." in "".join(self.table[commit + 1 :]) else state
                result.append((state, f"c{bad[0]}", good[-1] if good else None, fix and f"c{fix}"))
            bad, previous = [], commit
        return result


SAME_SEEDS = st.text(SYMBOLS, min_size=3, max_size=3) | st.sampled_from(["...", ".F.", "FFF"])
OTHER_SEEDS = st.builds(lambda skip, row: " " * skip + row, st.integers(0, 30), st.sampled_from(["." * 9, "FFFF.F"]))
TABLES = st.lists(SAME_SEEDS | OTHER_SEEDS, min_size=1, max_size=9)


@pytest.mark.slow
@settings(max_examples=200, derandomize=True)
@given(TABLES)
def test_generated_histories_match_the_reference(table: list[str]) -> None:
    assert answers(nights(*table)) == Reference(table).answers()


@pytest.mark.slow
@settings(max_examples=60, derandomize=True)
@given(TABLES, st.data())
def test_unrelated_events_change_no_answer(table: list[str], data: st.DataObject) -> None:
    groups, changed = nights(*table), list[Group]()
    mutant = dict.fromkeys(("base_setup", "setup_key", "platform"), "mutant")
    delayed = data.draw(st.integers(0, len(table) - 1))
    for one in groups:
        each = replace(one, plugins=f"mine={one.commit}", campaign_sha256=one.commit)
        if one.sound and not one.cause_key and data.draw(st.booleans()):
            each = replace(each, verdict="violated", cause_key="other", violated=["other"], known=True)
        if one.commit == f"c{delayed}":
            each = replace(each, first_us=10**6)
        changed.append(each)
        if "F" not in table[int(one.revision[1:])] and data.draw(st.booleans()):
            changed.append(replace(each, day="day 99", first_us=10**7))  # a rerun
        changed.append(replace(one, **mutant, altered=True, given=False, verdict="violated", cause_key="x"))
        changed.append(replace(one, campaign="other", verdict="held", cause_key=None, violated=[], held=["x"]))
        if delayed == int(one.revision[1:]):
            changed[-2:] = [replace(last, first_us=10**6) for last in changed[-2:]]
    assert answers(changed[::-1]) == answers(groups)


@pytest.mark.parametrize(("later", "returned"), [("", "c2"), ("u", "c2"), (".", None)])
def test_an_old_episode_names_a_return_only_until_that_is_gone_too(later: str, returned: str | None) -> None:
    groups = nights("F", ".", "F", later)
    groups[2] = replace(groups[2], cause_key="y", violated=["y", "x"])  # so the report's only card for `x` is at c0
    (origin,) = evaluate(groups)[0]
    assert (origin.returned and origin.returned.commit) == returned


@dataclass
class Repository:
    """A model of git, and of the runs of each tested commit. The oracle walks the real parents."""

    parents: list[list[int]] = field(default_factory=list)
    tips: dict[str, int] = field(default_factory=dict)
    rows: dict[int, str] = field(default_factory=dict)
    groups: list[Group] = field(default_factory=list)
    night: int = 0

    def commit(self, branch: str, symbols: str, *merged: int, **more: object) -> None:
        self.parents.append([self.tips[branch], *merged] if branch in self.tips else [])
        self.tips[branch] = len(self.parents) - 1
        self.rows[self.tips[branch]] = symbols
        self.run(branch, **more)

    def run(self, branch: str, **more: object) -> None:
        self.night += 1
        at, more = self.tips[branch], {"branch": branch, "last_job_us": self.night * 1000} | more
        self.groups += [
            group(at, seed, one, self.night, **more) for seed, one in enumerate(self.rows[at]) if one != " "
        ]

    def line(self, commit: int) -> list[int]:
        return sorted({commit}.union(*map(self.line, self.parents[commit])))

    def recorded(self, depth: int = 100) -> Ancestors:
        return [(f"c{at}", " ".join(f"c{one}" for one in self.line(at)[-depth:-1])) for at in self.rows]

    def states(self, depth: int = 100) -> dict[int, str]:
        return {int(one.setup.split()[1]): one.state for one in evaluate(self.groups, self.recorded(depth))[0]}

    def last_tested(self) -> str:
        return Revisions(self.groups, self.recorded()).commits[-1]


def repository(*rows: str, **more: object) -> Repository:
    git = Repository()
    for row in rows:
        git.commit("main", row, **more)
    return git


def test_a_later_commit_of_another_branch_fixes_nothing() -> None:
    git = repository(".")
    git.tips["feature"] = 0
    git.commit("feature", "F")
    git.commit("main", ".")
    of_branch = [replace(one, given=one.branch == "feature") for one in git.groups]
    assert answers(of_branch, git.recorded()) == [("new", "c1", "c0", None)]
    assert git.states() == {1: "past"}
    git.commit("main", "F", 1)
    assert answers(git.groups, git.recorded()) == [("new", "c1", "c0", None), ("still failing", "c1", "c0", None)]


@pytest.mark.parametrize(
    ("first", "again", "last"),
    [
        (None, {}, "c0"),
        (None, {"branch": None}, "c1"),  # as in a bisection
        ("1", {"pipeline": "3"}, "c0"),
        ("1", {"pipeline": "1"}, "c1"),  # a retry
    ],
)
def test_only_a_new_test_of_the_branch_shows_a_reset(first: str | None, again: dict[str, str], last: str) -> None:
    git = repository(".", pipeline=first)
    git.commit("main", "F", pipeline=first and "2")
    git.tips["main"] = 0
    git.groups.append(group(0, 0, ".", 9, last_job_us=9000, **{"branch": "main"} | again))
    assert (git.last_tested(), git.states()) == (last, {1: "past" if last == "c0" else "new"})


@pytest.mark.parametrize(("on_main", "is_open"), [(" .", False), ("F.", True)])
def test_a_merged_fix_closes_a_failure_unless_the_other_side_had_it_since(on_main, is_open):
    git = repository("F.")
    git.tips["feature"] = 0
    git.commit("feature", "..")
    git.commit("main", on_main)
    git.commit("main", " .", 1)
    assert bool(history_by_site(git.groups, Revisions(git.groups, git.recorded())).open) == is_open


def test_a_delayed_first_pipeline_is_no_reset() -> None:
    git = repository(" ")
    git.commit("main", "F", pipeline="2")
    git.groups.append(group(0, 0, ".", 9, branch="main", pipeline="1"))
    assert (git.last_tested(), git.states()) == ("c1", {1: "new"})


def test_unknown_ancestry_shows_no_fix_and_no_last_good_commit() -> None:
    git = repository(".", "F", ".")
    assert git.states(depth=2) == {1: "fixed"}
    (origin,), (gone,) = evaluate(git.groups, git.recorded(depth=1))
    assert origin.state == gone.state == "not seen"
    assert origin.last_held and not origin.last_held.conclusive
    assert "Absent: in 1 run since day 03, but the commits' ancestry is unknown" in origin_text(origin)


@pytest.mark.parametrize(
    ("ancestors", "state"), [("c1 c0", "fixed"), ("far", "fixed"), ("", "not seen"), ("c0", "past")]
)
def test_a_new_night_continues_a_store_that_is_ordered_by_time(ancestors: str, state: str) -> None:
    groups = [*nights(".", "F"), group(2, 0, ".", branch="main", last_job_us=2000)]
    assert answers(groups, [("c0", None), ("c1", None), ("c2", ancestors)])[0][:3] == (state, "c1", "c0")


def test_ancestors_that_form_a_cycle_are_tolerated() -> None:
    assert answers(nights("F", "F"), [("c0", "c1 c0"), ("c1", "c0")])


@pytest.mark.parametrize(
    ("file", "ran", "planned", "today", "state"),
    [
        ("weekly.toml", [0], [], 1, "fixed"),  # renamed
        ("nightly.toml", [0], [], 35, "first seen"),
        ("nightly.toml", [0], [], 36, "past"),
        ("nightly.toml", [0], [30], 36, "first seen"),  # its shard was lost
        ("nightly.toml", [0, 30], [], 90, "still failing"),
        ("nightly.toml", [0, 30], [], 91, "past"),
    ],
)
def test_a_campaign_retires_by_a_long_pause(
    file: str, ran: list[int], planned: list[int], today: int, state: str
) -> None:
    weekly = {"campaign": "weekly", "campaign_file": "weekly.toml"}
    groups = [group(0, 0, "F", day, first_us=day * DAY_US, **weekly) for day in ran]
    groups.append(group(1, 0, ".", today, first_us=today * DAY_US, campaign_file=file))
    history = history_by_site(groups, Revisions(groups, (), [("weekly", day * DAY_US) for day in planned]))
    assert [origin.state for origin in history.origins] == [state]


def test_two_campaigns_that_share_a_path_are_no_rename() -> None:
    groups = [*nights(".", ".", campaign_file="c.toml"), group(0, 0, "F", campaign="weekly", campaign_file="c.toml")]
    assert answers(groups)[0][0] == "first seen"


def test_a_rename_does_not_hide_the_same_failure_of_a_campaign_that_runs_less_often() -> None:
    groups = [*nights(" ", "F", campaign_file="c.toml"), group(2, 0, ".", campaign="renamed", campaign_file="c.toml")]
    assert answers(with_site(groups))[-1][0] == "past"
    assert answers(with_site([group(0, 0, "F", campaign="weekly"), *groups]))[-1][0] == "still failing"


TESTED = SAME_SEEDS.filter(str.strip)
STEPS = st.lists(st.tuples(st.sampled_from("ccccbrRmn"), st.integers(0, 99), TESTED), min_size=1, max_size=10)


def generated(steps: list[tuple[str, int, str]], *, merges: bool, renames: bool) -> tuple[Repository, int]:
    """Commits (c), branches (b), resets (r), rebases (R), merges (m) and renames (n). Also returns the last tested."""
    git, campaign = repository("...", campaign_file="c.toml"), "nightly"
    for step, choice, symbols in steps:
        branch = sorted(git.tips)[choice % len(git.tips)]
        line, other = git.line(git.tips[branch]), choice % len(git.parents)
        if step == "b":
            branch = f"b{git.night}"
        if step in "brR":
            git.tips[branch] = line[choice % len(line)] if step == "r" else other
        if step == "n" and renames:
            campaign = f"name {git.night}"
        if step == "r":
            git.run(branch, campaign=campaign, campaign_file="c.toml")
        else:
            git.commit(branch, symbols, *[other] * (step == "m" and merges), campaign=campaign, campaign_file="c.toml")
    return git, git.tips[branch]


@pytest.mark.slow
@settings(max_examples=150, derandomize=True)
@given(STEPS, st.randoms(use_true_random=False))
def test_generated_branches_resets_and_rebases_match_the_reference_on_the_last_line(steps, random) -> None:
    git, last = generated(steps, merges=False, renames=False)
    line, clock = git.line(last), {at: f"{random.randrange(9)}" for at in git.rows}
    table = [git.rows[at] if at in line else "" for at in range(last + 1)]
    groups = [replace(one, committed=clock[int(one.revision[1:])]) for one in git.groups]
    found = dict(zip(git.states(), answers(groups, git.recorded()), strict=True))
    assert git.last_tested() == f"c{last}"
    for at, expected in zip((at for at in line if "F" in git.rows[at]), Reference(table).answers(), strict=True):
        repeated = len({one.day for one in groups if one.commit == f"c{at}"}) > 1
        is_first = expected[0] in ("new", "first seen", "back again")
        assert found.pop(at) == ("still failing" if repeated and is_first else expected[0], *expected[1:])
    assert {state for state, *_ in found.values()} <= {"past", "fixed", "not seen", "flaky"}


@pytest.mark.slow
@settings(max_examples=150, derandomize=True)
@given(STEPS, st.sampled_from([1, 2, 3, 100]))
@example([("c", 0, "nFF"), ("n", 0, "n..")], 2)  # a renamed campaign keeps its history, so it can show the fix
def test_generated_merges_renames_and_shallow_clones_claim_only_what_git_confirms(steps, depth) -> None:
    git, last = generated(steps, merges=True, renames=True)

    def line(commit: str | None) -> list[str]:
        return [f"c{at}" for at in git.line(int(str(commit)[1:]))]

    for one in evaluate(git.groups, git.recorded(depth))[0]:
        at = f"c{one.setup.split()[1]}"
        assert one.first_bad
        if one.last_held and one.last_held.conclusive:
            assert one.last_held.commit in line(one.first_bad.commit)
        if one.state == "fixed":
            assert one.gone and depth > 1
            assert any("F" in git.rows[int(each[1:])] for each in line(one.gone.commit))
        if depth == 100:
            assert one.first_bad.commit in line(at)
            assert one.gone is None or at in line(one.gone.commit)
            assert (one.past == "other history") <= (at not in line(f"c{last}"))
            assert one.state != "past" or at != f"c{last}"
