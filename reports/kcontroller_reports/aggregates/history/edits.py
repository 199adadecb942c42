"""Follows a failure of runs with uncommitted edits. They show nothing about a commit, so only their times order them."""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_reports.aggregates.history.ancestry import Ancestry
from kcontroller_reports.aggregates.history.groups import Group
from kcontroller_reports.aggregates.history.values import Absence, Revision, State

_Seed = tuple[str, int]


@dataclass(frozen=True, slots=True)
class EditedEpisode:
    """The edited runs that had a failure since it last ended, and what became of their seeds."""

    failed: Sequence[Group]  # oldest first
    seeds: set[_Seed]
    ran: set[_Seed]  # again, after their last failure
    ran_edited: set[_Seed]
    passed: set[_Seed]  # without edits
    gone: Absence | None
    has_passed_before: bool

    @property
    def first_bad(self) -> Revision:
        return Revision(None, self.failed[0].day)

    @property
    def state(self) -> State:
        if self.gone:
            return "fixed"
        if self.failed[0].day != self.failed[-1].day:
            return "still failing"
        return "new" if self.has_passed_before else "first seen"


def edited_episode(at: Group, groups: Sequence[Group], ancestry: Ancestry) -> EditedEpisode:
    """Returns the episode of the failure that the edited runs `at` have. `groups` are the comparable runs.

    A clean run passes even if it did not check the invariant, because the edit may have added that.
    """
    failure = at.failure
    failed: list[Group] = []
    failed_in: dict[_Seed, Group] = {}
    ran: set[_Seed] = set()
    ran_edited: set[_Seed] = set()
    passed: set[_Seed] = set()
    has_passed_before = False
    starts = [(us, seed[:2], group) for group in groups for seed, us in _starts(group)]
    last_us = max(us for _, us in _starts(at))
    for started_us, seed, group in sorted(starts, key=lambda start: start[:2]):
        is_pass = group.sound and not (group.edited or group.fails(failure) or group.hides(failure))
        if group.edited and group.fails(failure):
            failed.append(group)
            failed_in[seed] = group
            for seeds in (ran, ran_edited, passed):
                seeds.discard(seed)
        elif not failed:
            has_passed_before |= is_pass
        elif seed in failed_in and ancestry.follows(group.revision, failed_in[seed].revision):
            ran.add(seed)
            if group.edited:
                ran_edited.add(seed)
            if is_pass:
                passed.add(seed)
            if passed != failed_in.keys():
                continue
            if started_us > last_us:
                gone = Absence(None, group.day, runs=len(passed))
                return EditedEpisode(failed, set(failed_in), ran, ran_edited, passed, gone, has_passed_before)
            for earlier in (failed, failed_in, ran, ran_edited, passed):
                earlier.clear()
            has_passed_before = True
    return EditedEpisode(failed or [at], set(failed_in), ran, ran_edited, passed, None, has_passed_before)


def _starts(group: Group) -> list[tuple[tuple[str, int, int], int]]:
    return group.starts() or [((group.campaign, -1, 0), group.first_us)]  # run.json has no seed
