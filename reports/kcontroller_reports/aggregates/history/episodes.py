"""The episodes of a failure: its first bad and last good commit, and whether it is fixed.

docs/4-internals/trends.md (Failures over time) defines the evidence, a *reliable* seed, and rules 1 and 2, which end an
episode.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from kcontroller_reports.aggregates.history.groups import Seed, Source
from kcontroller_reports.aggregates.history.values import Absence, Revision, State

ALPHA: Final = 0.01


@dataclass(slots=True)
class Evidence:
    """What the runs of one revision show about one failure."""

    revision: Revision
    place: int  # in the ancestry
    proven: int  # the mask of its proven ancestors
    failed: set[Seed] = field(default_factory=set)
    passed: set[Seed] = field(default_factory=set)
    excused: set[tuple[str, int]] = field(default_factory=set)  # failing seeds, unless they failed later here
    excused_runs: int = 0
    excused_nights: set[str] = field(default_factory=set)
    failed_runs: int = 0
    passed_runs: int = 0
    failed_nights: set[str] = field(default_factory=set)
    passed_nights: set[str] = field(default_factory=set)
    first_failed_us: float = math.inf
    last_passed_us: int = 0  # of the seeds that also failed
    sources: set[Source] = field(default_factory=set)  # of the failed runs
    contradictory: bool = False  # identical runs both passed and failed
    plugins: set[str] = field(default_factory=set)
    files: set[tuple[str, str]] = field(default_factory=set)  # each campaign, and the hash of its file

    def descends_from(self, other: Evidence) -> bool:
        return bool(self.proven >> other.place & 1)


@dataclass(slots=True)
class Episode:
    """The revisions from a first bad one until the failure is shown to be gone."""

    deterministic: bool
    before: Sequence[Evidence]  # the passing revisions since the previous episode's last bad one
    bad: list[Evidence] = field(default_factory=list)
    after: list[Evidence] = field(default_factory=list)  # the passing revisions since the last bad one
    fix: Absence | None = None
    """Ends the episode, but is not conclusive if the ancestry is unknown, a schedule changed or a seed is excused."""
    proved_at: Revision | None = None  # the revision that completed the evidence for `fix`
    flaky: bool = False
    _failed: Counter[Seed] = field(default_factory=Counter)  # by the number of bad revisions
    _passed: Counter[Seed] = field(default_factory=Counter)
    _recovered: set[Seed] = field(default_factory=set)  # failed, and passed at a later revision without failures
    _failed_last: set[tuple[str, int]] = field(default_factory=set)  # and has not passed since, with any schedule

    def add_bad(self, evidence: Evidence) -> None:
        self.flaky |= evidence.contradictory or (
            not self.deterministic and not self._recovered.isdisjoint(evidence.failed)
        )
        for since in (*self.after, evidence):
            self._failed_last -= seed_numbers(since.passed) | since.excused
        self._failed_last |= seed_numbers(evidence.failed)
        self._failed.update(evidence.failed)
        self._passed.update(evidence.passed)
        self.bad.append(evidence)
        self.after = []

    def add_good(self, evidence: Evidence) -> None:
        self.after.append(evidence)
        self._recovered |= evidence.passed & self._failed.keys()

    def close(self) -> None:
        """Sets `fix`, if the revisions in `after` show one."""
        last = self.bad[-1]
        passed: set[Seed] = set()
        trials = 0
        fresh = 0
        untested = self._seeds_to_pass()
        campaigns = _campaigns(untested)
        reliable = self._reliable(untested)
        waiting = set(campaigns)
        covered_at = None
        for evidence in self.after:
            its = {seed for seed in evidence.passed if seed[0] in campaigns}
            trials += len(its)
            fresh += self._count_fresh(its - passed)
            passed |= its
            untested -= its
            waiting -= _campaigns(its)
            covered_at = covered_at or (None if untested else evidence)
            if covered_at and (reliable or self._too_many_trials(campaigns, trials)):
                self.fix = self._absence(covered_at, last, same_seeds=True)
            elif not waiting and self._too_many_seeds(campaigns, fresh):
                first = next(later for later in self.after if self._count_fresh(later.passed))
                self.fix = self._absence(first, last, same_seeds=False)
            if self.fix:
                self.proved_at = evidence.revision
                if not all(later.descends_from(last) for later in self.after[: self.after.index(evidence) + 1]):
                    self.fix = replace(self.fix, conclusive=False, ancestry_unknown=True)
                return
        if untested:
            self._close_unproven(untested)

    def _close_unproven(self, untested: set[Seed]) -> None:
        """Ends the episode without a proof if these seeds are excused or passed with other schedules.

        No later run may be able to give a proof.
        """
        last = self.bad[-1]
        failing = seed_numbers(untested) | self._failed_last
        excused = failing & last.excused
        waiting = failing - excused
        if not waiting:
            at = last.revision
            day = max(last.excused_nights)
            self.fix = Absence(at.commit, day, last.excused_runs, at.url, conclusive=False, excused=True)
            self.proved_at = at
            return
        for evidence in self.after:
            waiting -= seed_numbers(evidence.passed)
            excused |= waiting & evidence.excused
            waiting -= excused
            if not waiting:
                absence = self._absence(evidence, last, same_seeds=True)
                schedule = ["schedule"] if seed_numbers(untested) - excused else []
                changed = (*absence.changed, *schedule)
                self.fix = replace(absence, conclusive=False, changed=changed, excused=bool(excused))
                self.proved_at = evidence.revision
                return

    @property
    def first_bad(self) -> Revision:
        """Has the day on which the revision first failed. It may have held before."""
        return replace(self.bad[0].revision, day=min(self.bad[0].failed_nights))

    @property
    def failed_day(self) -> str:
        return min(night for evidence in self.bad for night in evidence.failed_nights)

    @property
    def outside_git(self) -> bool:
        """Whether identical runs of a commit held, but only before the episode's first failing run."""
        held_us = [bad.last_passed_us for bad in self.bad if bad.contradictory and bad.revision.commit]
        return bool(held_us) and max(held_us) < min(bad.first_failed_us for bad in self.bad)

    @property
    def gone(self) -> Absence | None:
        """The absence of the failure after the last bad revision, even if that proves no fix."""
        if self.fix or not self.after:
            return self.fix
        same_seeds = self._seeds_to_pass() <= self._recovered and any(
            self.bad[-1].failed & evidence.passed for evidence in self.after
        )
        return replace(self._absence(self.after[0], self.bad[-1], same_seeds=same_seeds), conclusive=False)

    @property
    def last_good(self) -> Absence | None:
        """The last revision that was shown to be good, or else the last one with passing runs."""
        first = self.bad[0]
        campaigns = _campaigns(self._failed)
        reliable = self._reliable(first.failed)

        def conclusive(evidence: Evidence) -> bool:
            fresh = self._count_fresh(seed for seed in evidence.passed if seed[0] in campaigns)
            return not reliable.isdisjoint(evidence.passed) or self._too_many_seeds(campaigns, fresh)

        good = next(filter(conclusive, reversed(self.before)), None)
        if (nearest := good or next(reversed(self.before), None)) is None:
            return None
        at = nearest.revision
        same_seeds = not first.failed.isdisjoint(nearest.passed)
        found = Absence(
            at.commit,
            min(nearest.passed_nights),
            nearest.passed_runs,
            at.url,
            same_seeds,
            good is not None,
            _changed(nearest, first),
        )
        return (
            replace(found, conclusive=False, ancestry_unknown=True)
            if good and not first.descends_from(nearest)
            else found
        )

    @property
    def failing_seeds(self) -> set[tuple[str, int]]:
        """The campaigns and seeds that have not passed since they failed, as of the last bad revision."""
        return seed_numbers(self._seeds_to_pass()) | self._failed_last

    def _seeds_to_pass(self) -> set[Seed]:
        """The failing seeds of the last bad revision or, after an edit, of each campaign's last runs."""
        last = self.bad[-1]
        if not (self.after and "campaign file" in _changed(last, self.after[0])):
            return set(last.failed)
        seeds: set[Seed] = set()
        for evidence in self.bad:
            failing = _campaigns(evidence.failed)
            seeds = {seed for seed in seeds - evidence.passed if seed[0] not in failing} | evidence.failed
        return seeds

    def _reliable(self, seeds: set[Seed]) -> set[Seed]:
        certain = self.deterministic or (not self._passed and self._failed.total() > 1)
        return {
            seed
            for seed in seeds
            if not self.flaky and seed not in self._passed and (certain or self._failed[seed] > 1)
        }

    def _count_fresh(self, seeds: Iterable[Seed]) -> int:
        return sum(seed not in self._failed and seed not in self._passed for seed in seeds)

    def _too_many_trials(self, campaigns: set[str], passes: int) -> bool:
        failed, passed = (
            sum(count for seed, count in counts.items() if seed[0] in campaigns)
            for counts in (self._failed, self._passed)
        )
        return _unlikely(failed, failed + passed, passes)

    def _too_many_seeds(self, campaigns: set[str], passes: int) -> bool:
        if not passes:
            return False
        failed, ran = (
            sum(seed[0] in campaigns for seed in seeds) for seeds in (self._failed, self._failed.keys() | self._passed)
        )
        return _unlikely(failed, ran, passes)

    def _absence(self, since: Evidence, last_bad: Evidence, *, same_seeds: bool) -> Absence:
        runs = sum(later.passed_runs + later.excused_runs for later in self.after[self.after.index(since) :])
        at = since.revision
        day = min(since.passed_nights or since.excused_nights)
        return Absence(at.commit, day, runs, at.url, same_seeds, changed=_changed(last_bad, since))


def episodes_of(timeline: Sequence[Evidence], *, deterministic: bool) -> list[Episode]:
    """Splits the revisions, each an ancestor of the next, into episodes. Each has a run that is evidence."""
    episodes: list[Episode] = []
    for number, evidence in enumerate(timeline):
        if not evidence.failed:
            if episodes:
                episodes[-1].add_good(evidence)
            continue
        if episodes:
            episodes[-1].close()
        if not episodes or episodes[-1].fix:
            before = episodes[-1].after if episodes else timeline[:number]
            episodes.append(Episode(deterministic, [earlier for earlier in before if earlier.passed]))
        episodes[-1].add_bad(evidence)
    if episodes:
        episodes[-1].close()
    return episodes


def state_of(episode: Episode, *, returned: bool, at: Evidence, night: str) -> State:
    """Returns the state of a failure that occurred in `night` at a bad revision. `returned`: it had an earlier episode."""
    if episode.fix:
        return "fixed" if episode.fix.conclusive else "not seen"
    if episode.flaky and not (episode.deterministic and episode.outside_git):
        return "flaky"
    if episode.after:
        return "not seen"
    if at is not episode.bad[0] or night != min(at.failed_nights):
        return "still failing"
    if returned:
        return "back again"
    return "new" if episode.before or episode.outside_git else "first seen"


def _unlikely(failed: int, runs: int, passes: int) -> bool:
    """Whether all failures would rarely be among the first `runs`, if the `passes` had the same chance to fail."""

    def log_arrangements(total: int) -> float:
        return math.lgamma(total + 1) - math.lgamma(total - failed + 1)

    return log_arrangements(runs) - log_arrangements(runs + passes) < math.log(ALPHA) - 1e-9


def _campaigns(seeds: Iterable[Seed]) -> set[str]:
    return {seed[0] for seed in seeds}


def seed_numbers(seeds: Iterable[Seed]) -> set[tuple[str, int]]:
    """Returns the seeds without their schedules."""
    return {seed[:2] for seed in seeds}


def _changed(old: Evidence, new: Evidence) -> tuple[str, ...]:
    shared = {name for name, _ in old.files} & {name for name, _ in new.files}
    edited = any(name in shared for name, _ in old.files ^ new.files)
    return (*(["plugins"] if old.plugins != new.plugins else []), *(["campaign file"] if edited else []))
