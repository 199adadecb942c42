"""Orders the revisions, and finds the origin of each failure in a report, the failures that are gone, and the nights."""

from __future__ import annotations

import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Literal, TypeVar

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.runner.provenance import compare_url, web_url
from kcontroller_reports.aggregates.ancestry import Ancestry, Tested
from kcontroller_reports.aggregates.episodes import Episode, Evidence, episodes_of, state_of
from kcontroller_reports.aggregates.history_types import (
    Absence,
    CommitRange,
    Gone,
    GroupedHistory,
    Night,
    Occurrence,
    OpenFailure,
    Origin,
    Revision,
)

MAX_NIGHTS = 30
MAX_GONE = 50
MAX_SEEDS = 20
RETIRED_AFTER_US = 35 * 86_400 * 10**6
K = TypeVar("K", bound=Hashable)
V = TypeVar("V")
Failure = tuple[str, str]
"""A verdict and a cause key."""


@dataclass(frozen=True, slots=True)
class Group:
    """The runs of one campaign, setup and night that have the same result. See `history_facts.run_facts`."""

    base_setup: str
    setup: str
    campaign: str
    commit: str | None
    day: str
    verdict: str
    cause_key: str | None
    violated: Sequence[str]
    held: Sequence[str]
    seeds: Sequence[int]
    runs: int
    first_us: int
    counted: bool = True
    given: bool = True
    sound: bool = True
    known: bool = False
    altered: bool = False
    simulated: bool = True
    identities: Sequence[int] = ()
    committed: str | None = None
    plugins: str | None = None
    campaign_sha256: str | None = None
    commit_url: str | None = None
    job_url: str | None = None
    last_job_us: int = 0
    campaign_file: str | None = None
    branch: str | None = None
    pipeline: str | None = None
    setup_key: str = ""

    @property
    def revision(self) -> str:
        return self.commit or self.day

    @property
    def placed_campaign(self) -> tuple[str, str]:
        """Tells a campaign's default placements apart, because a bug may need one of them."""
        return self.campaign, self.base_setup

    def fails(self, failure: Failure) -> bool:
        verdict, cause = failure
        return self.verdict == verdict and (self.cause_key == cause or cause in self.violated)

    def passes(self, failure: Failure, *, is_invariant: bool) -> bool:
        if is_invariant:
            return self.sound and failure[1] in self.held
        return self.sound and (self.verdict == Outcome.HELD or failure[0] != Outcome.VIOLATED)


def grouped(items: Iterable[V], key: Callable[[V], K]) -> dict[K, list[V]]:
    groups = defaultdict[K, list[V]](list)
    for item in items:
        groups[key(item)].append(item)
    return dict(groups)


class Revisions:
    """The revisions of all runs, their ancestry, and the `last` tested one of the report's runs, if it has any.

    `ancestors` has pairs of a commit and that key of run.json. `planned` has pairs of a campaign and the start
    of a job that planned it.
    """

    def __init__(
        self,
        groups: Sequence[Group],
        ancestors: Iterable[Sequence[str | None]],
        planned: Iterable[tuple[str, int]] = (),
    ) -> None:
        runs = grouped(groups, lambda group: group.revision)
        recorded = grouped(ancestors, lambda pair: pair[0])
        self.by_name = {
            name: Revision(
                its[0].commit, min(group.day for group in its), _last_url(its, lambda group: group.commit_url)
            )
            for name, its in runs.items()
        }
        self.ancestry = Ancestry(
            {name: _tested(runs[name], [pair[1] for pair in recorded.get(name, ())]) for name in _by_time(runs)}
        )
        given = {group.revision for group in groups if group.given}
        self.last = self.ancestry.last_tested(given) if given else ""
        commits = (name for name in self.ancestry.names if name in given and self.by_name[name].commit)
        self.commits = tuple(sorted(commits, key=self.leads_to_last))
        self._campaigns = grouped(
            (group for group in groups if self.leads_to_last(group.revision)), lambda group: group.campaign
        )
        self._planned = grouped(planned, lambda pair: pair[0])
        self._now_us = max(
            (group.first_us for group in groups if group.revision == self.last and group.given), default=0
        )
        self._retired: dict[str, bool] = {}

    def leads_to_last(self, name: str) -> bool:
        """Whether a revision is in the history of the last tested one. A day is in every history."""
        return not self.by_name[name].commit or not self.last or self.ancestry.follows(self.last, name)

    def tip(self, name: str) -> str:
        """Returns the descendant up to which the history of a revision is followed."""
        return self.ancestry.tip(self.last if self.leads_to_last(name) else name)

    def between(self, start: Revision | Absence | None, end: Revision | Absence) -> CommitRange | None:
        """Returns the range between two revisions, if both are commits."""
        if start is None or not start.commit or not end.commit:
            return None
        count = self.ancestry.count_between(start.commit, end.commit)
        return CommitRange(start.commit, end.commit, count, compare_url(end.url, start.commit, end.commit))

    def has_left_setup(self, groups: Sequence[Group]) -> bool:
        """Whether the campaign of `groups` has run only with other setups for unusually long."""
        latest_us = max(group.first_us for group in self._campaigns[groups[0].campaign])
        return _is_long_pause({group.first_us for group in groups}, latest_us)

    def is_retired(self, campaign: str) -> bool:
        """Whether a campaign no longer runs: its file runs under a new name, or it has paused for unusually long."""
        if campaign not in self._retired:
            its = self._campaigns.get(campaign)
            self._retired[campaign] = its is not None and (self._is_renamed(its) or self._is_overdue(its))
        return self._retired[campaign]

    def _is_renamed(self, groups: Sequence[Group]) -> bool:
        places = self.ancestry.places
        last = max(groups, key=lambda group: (places[group.revision], group.first_us))
        return last.campaign_file is not None and any(
            any(group.campaign_file == last.campaign_file for group in its)
            and all(
                group.revision != last.revision and self.ancestry.follows(group.revision, last.revision)
                for group in its
            )
            for its in self._campaigns.values()
        )

    def _is_overdue(self, groups: Sequence[Group]) -> bool:
        planned = {us for _, us in self._planned.get(groups[0].campaign, ())}
        return _is_long_pause({group.first_us for group in groups} | planned, self._now_us)


def _is_long_pause(times_us: set[int], now_us: int) -> bool:
    longest = max((later - earlier for earlier, later in pairwise(sorted(times_us))), default=0)
    return now_us - max(times_us) > max(RETIRED_AFTER_US, 2 * longest)


def _by_time(runs: Mapping[str, Sequence[Group]]) -> list[str]:
    """Returns the revisions, oldest first. A commit is at least as old as the first run of a later commit."""
    first = {name: min(group.first_us for group in its) for name, its in runs.items()}
    committed = {
        name: max(group.committed or "" for group in its) if its[0].commit else "" for name, its in runs.items()
    }
    since = dict(first)
    dated = sorted(filter(committed.get, runs), key=lambda name: (committed[name], first[name]))
    for later, name in zip(dated[::-1], dated[-2::-1], strict=False):
        since[name] = min(since[name], since[later])
    return sorted(runs, key=lambda name: (since[name], committed[name], first[name], name))


def _tested(groups: Sequence[Group], recorded: Sequence[str | None]) -> Tested:
    """A retry of a CI pipeline tests the commit that was the branch's tip when the pipeline first ran."""
    on_branch = grouped((group for group in groups if group.branch), lambda group: group.pipeline)
    times = [
        min(group.first_us for group in its) if pipeline else max(group.last_job_us for group in its)
        for pipeline, its in on_branch.items()
    ]
    return Tested(
        is_commit=groups[0].commit is not None,
        by_time=not recorded or None in recorded,
        ancestors=tuple(dict.fromkeys(map(sys.intern, " ".join(filter(None, recorded)).split()))),
        branches=frozenset(group.branch for group in groups if group.branch),
        tested_us=max(times, default=min(group.first_us for group in groups)),
        was_tip=None in on_branch or len(on_branch) > 1,
    )


def failure_history(groups: Sequence[Group], revisions: Revisions) -> tuple[tuple[Origin, ...], tuple[Gone, ...]]:
    lineages = _lineages(grouped(groups, lambda group: group.base_setup), revisions)
    return _history(lineages, until_fixed=False)


def history_by_key(groups: Sequence[Group], revisions: Revisions) -> GroupedHistory:
    """Like `failure_history`, but runs that differ only in a default share their failures."""
    lineages = _lineages(grouped(groups, lambda group: group.setup_key), revisions)
    unfixed = [failure for lineage in lineages for failure in lineage.open()]
    unfixed.sort(key=lambda failure: failure.origin.identity)
    return GroupedHistory(*_history(lineages, until_fixed=True), tuple(unfixed))


def _lineages(by_setup: Mapping[str, Sequence[Group]], revisions: Revisions) -> list[_Lineage]:
    """Returns the setups that ever had a failure."""
    failed = (name for name, its in by_setup.items() if any(group.cause_key is not None for group in its))
    return [_Lineage(name, by_setup[name], revisions) for name in sorted(failed)]


def _history(lineages: Sequence[_Lineage], *, until_fixed: bool) -> tuple[tuple[Origin, ...], tuple[Gone, ...]]:
    origins = [origin for lineage in lineages for origin in lineage.origins()]
    gone = [failure for lineage in lineages for failure in lineage.gone(until_fixed=until_fixed)]
    origins.sort(key=lambda origin: (origin.setup, origin.verdict, origin.cause_key))
    gone.sort(key=lambda failure: (failure.state, failure.setup, failure.cause_key))
    return tuple(origins), tuple(gone[:MAX_GONE])


class _Lineage:
    """The runs of one setup at all revisions."""

    def __init__(self, name: str, groups: Sequence[Group], revisions: Revisions) -> None:
        self._name = name
        self._tested = revisions
        self._revisions = revisions.by_name
        self._ancestry = revisions.ancestry
        ordered = sorted(
            groups,
            key=lambda group: (self._ancestry.places[group.revision], group.first_us, group.campaign, group.setup),
        )
        self._given = [group for group in ordered if group.given]
        # A run with a damaged copy in the report can have another result in the store.
        stored = {(group.revision, group.verdict, group.cause_key) for group in ordered if group.counted}
        self._counted = [
            group
            for group in ordered
            if group.counted or (group.revision, group.verdict, group.cause_key) not in stored
        ]
        self._commits_since_us = min((group.first_us for group in groups if group.commit), default=0)
        self._evidence: dict[tuple[Failure, bool], dict[str, Evidence]] = {}
        self._chains: dict[tuple[Failure, bool, str], tuple[dict[str, Evidence], list[Episode]]] = {}

    def origins(self) -> Iterator[Origin]:
        failed = (group for group in self._given if group.cause_key is not None)
        return map(self._origin, grouped(failed, lambda group: (group.setup, group.verdict, group.cause_key)).values())

    def open(self) -> Iterator[OpenFailure]:
        """Yields the failures in the history of the last tested revision that have not ended, except those of mutants."""
        line = [group for group in self._counted if not group.altered and self._tested.leads_to_last(group.revision)]
        campaigns = grouped(line, lambda group: group.placed_campaign)
        last_us = {campaign: max(group.first_us for group in its) for campaign, its in campaigns.items()}
        reported = {(group.revision, group.verdict, group.cause_key, group.known) for group in self._given}
        failed = (group for group in line if group.cause_key is not None)
        for its in grouped(failed, lambda group: (group.verdict, group.cause_key)).values():
            latest = [group for group in its if group.revision == its[-1].revision]
            if all(self._tested.has_left_setup(campaigns[group.placed_campaign]) for group in latest):
                continue
            # The example comes last: an unexpected failure, in the campaign that has waited longest for a run.
            latest.sort(key=lambda group: (not group.known, -last_us[group.placed_campaign]))
            example = latest[-1]
            origin = self._origin(latest)
            if not origin.has_ended:
                yield OpenFailure(
                    origin=origin,
                    reported=(example.revision, example.verdict, example.cause_key, example.known) in reported,
                    campaign=example.campaign,
                    last_ran=max(group.day for group in campaigns[example.placed_campaign]),
                    example_started_us=example.first_us,
                )

    def _origin(self, its: Sequence[Group]) -> Origin:
        """Returns the origin of the failure that these groups have, as seen from the last one."""
        last = its[-1]
        verdict = last.verdict
        cause = last.cause_key or ""
        timeline, episodes = self._episodes((verdict, cause), last)
        bad = [evidence for evidence in timeline.values() if evidence.failed]
        at = timeline[last.revision]
        number, episode = next(
            (n, episode) for n, episode in enumerate(episodes) if any(at is evidence for evidence in episode.bad)
        )
        first = next(
            group
            for group in self._counted
            if self._revisions[group.revision] is bad[0].revision and group.fails((verdict, cause))
        )
        latest = episodes[-1]
        is_back = latest is not episode and not (latest.gone and latest.gone.ends_failure)
        state = state_of(episode, returned=number > 0, at=at, night=max(group.day for group in its))
        ended = episode.gone is not None and episode.gone.ends_failure
        past = None if ended else self._why_past(last.revision, timeline.values())
        last_good = episode.last_good
        return Origin(
            setup=last.setup,
            verdict=verdict,
            cause_key=cause,
            new=at is bad[0],
            first_commit=first.commit,
            first_day=first.day,
            first_campaign=first.campaign,
            earlier_runs=sum(evidence.passed_runs for evidence in episodes[0].before),
            last_held=last_good,
            runs=sum(evidence.failed_runs for evidence in bad),
            revisions=len(bad),
            last_day=max(bad[-1].failed_nights),
            later_runs=sum(evidence.passed_runs for evidence in latest.after),
            state="past" if past else state,
            first_bad=episode.bad[0].revision,
            gone=episode.gone,
            episodes=number + 1,
            returned=latest.bad[0].revision if is_back else None,
            occurrences=tuple(map(_occurrence, sorted(grouped(its, lambda group: group.campaign).items()))),
            commit_url=at.revision.url,
            job_url=_last_url(its, lambda group: group.job_url),
            past=past,
            broke_in=self._tested.between(last_good, episode.bad[0].revision),
            setup_key=last.setup_key,
        )

    def _why_past(self, name: str, timeline: Iterable[Evidence]) -> Literal["other history", "campaign retired"] | None:
        if not self._tested.leads_to_last(name):
            return "other history"
        failing = {
            campaign: seeds is evidence.failed
            for evidence in timeline
            for seeds in (evidence.passed, evidence.failed)
            for campaign, _ in seeds
        }  # by each campaign's last evidence
        retired = [self._tested.is_retired(campaign) for campaign, failed in failing.items() if failed]
        return "campaign retired" if retired and all(retired) and name != self._tested.last else None

    def gone(self, *, until_fixed: bool) -> Iterator[Gone]:
        """Yields the violations that the report's last revision shows to be fixed, or is the first to lack.

        `until_fixed` adds those whose seeds passed earlier without proving a fix.
        """
        if not self._given:
            return
        last = max(reversed(self._given), key=lambda group: self._tested.leads_to_last(group.revision))
        now = self._revisions[last.revision]
        causes = {group.cause_key for group in self._counted if group.verdict == Outcome.VIOLATED and not group.altered}
        for cause in filter(None, causes):
            episodes = self._episodes((Outcome.VIOLATED, cause), last)[1]
            if not episodes or (gone := (episode := episodes[-1]).gone) is None:
                continue
            is_news = now is (episode.proved_at or episode.after[0].revision)
            if is_news or (until_fixed and gone.ends_failure and self._awaits_proof(episode)):
                first = episode.bad[0].revision
                final = episode.bad[-1].revision
                state: Literal["fixed", "not seen"] = "fixed" if gone.conclusive else "not seen"
                good = episode.last_good
                broke_in = self._tested.between(good, first) if good and good.conclusive else None
                fixed_in = self._tested.between(final, gone) if gone.conclusive else None
                yield Gone(self._name, Outcome.VIOLATED.value, cause, state, first, final, gone, broke_in, fixed_in)

    def _awaits_proof(self, episode: Episode) -> bool:
        retired = (self._tested.is_retired(campaign) for campaign, _ in episode.bad[-1].failed)
        return episode.fix is None and not all(retired)

    def _episodes(self, failure: Failure, at: Group) -> tuple[dict[str, Evidence], list[Episode]]:
        """Returns the evidence of a chain of revisions through `at`, by name, and its episodes."""
        key = (failure, at.commit is not None)
        tip = self._tested.tip(at.revision)
        if key not in self._evidence:
            groups = [g for g in self._counted if g.commit or not at.commit or g.first_us < self._commits_since_us]
            self._evidence[key] = dict(self._timeline(groups, failure))
        evidence = self._evidence[key]
        ancestry = self._ancestry
        name = at.revision

        def chain(end: str, names: Iterable[str]) -> list[str]:
            failed = ancestry.mask(revision for revision, results in evidence.items() if results.failed)
            return ancestry.chain(end, ancestry.mask(names), preferred=failed)

        def evaluate(names: list[str]) -> tuple[dict[str, Evidence], list[Episode]]:
            timeline = {revision: evidence[revision] for revision in names}
            return timeline, episodes_of(list(timeline.values()), deterministic=at.simulated)

        if (*key, tip) not in self._chains:
            self._chains[*key, tip] = evaluate(chain(tip, evidence))
        if name in self._chains[*key, tip][0] or name not in evidence:
            return self._chains[*key, tip]
        # The revision is on another side of a merge.
        before = chain(name, (revision for revision in evidence if ancestry.follows(name, revision)))
        return evaluate(
            before
            + chain(tip, (revision for revision in evidence if revision != name and ancestry.follows(revision, name)))
        )

    def _timeline(self, groups: Sequence[Group], failure: Failure) -> Iterator[tuple[str, Evidence]]:
        failing = [group for group in groups if group.fails(failure)]
        campaigns = {group.placed_campaign for group in failing}
        is_invariant = any(failure[1] in group.violated for group in failing)
        for name, its in grouped(
            (group for group in groups if group.placed_campaign in campaigns), lambda g: g.revision
        ).items():
            evidence = Evidence(self._revisions[name], self._ancestry.places[name], self._ancestry.proven(name))
            failed: set[int] = set()
            passed: set[int] = set()
            for group in its:
                seeds = ((group.campaign, seed) for seed in group.seeds)
                if group.fails(failure):
                    evidence.failed.update(seeds if group.seeds else [(group.campaign, -1)])  # run.json has no seed
                    evidence.failed_runs += group.runs
                    evidence.failed_nights.add(group.day)
                    failed.update(group.identities)
                elif group.passes(failure, is_invariant=is_invariant):
                    evidence.passed.update(seeds)
                    evidence.passed_runs += group.runs
                    passed.update(group.identities)
                else:
                    continue
                evidence.plugins.add(group.plugins or "")
                evidence.files.add((group.campaign, group.campaign_sha256 or ""))
            evidence.contradictory = not failed.isdisjoint(passed)
            if evidence.failed or evidence.passed:
                yield name, evidence


def nights_of(groups: Iterable[Group], missing: Mapping[tuple[str, str | None], int]) -> tuple[Night, ...]:
    """`missing` has the number of missing runs by day and commit."""
    nights = grouped((group for group in groups if not group.altered), lambda group: (group.day, group.commit))
    latest = sorted(
        nights.values(), key=lambda its: (its[0].day, min(group.first_us for group in its), its[0].revision)
    )
    return tuple(_night(its, missing) for its in latest[-MAX_NIGHTS:]) if len(latest) > 1 else ()


def _night(groups: Sequence[Group], missing: Mapping[tuple[str, str | None], int]) -> Night:
    counts: Counter[str] = Counter()
    day = groups[0].day
    commit = groups[0].commit
    for group in groups:
        counts["known" if group.known and group.verdict == Outcome.VIOLATED else group.verdict] += (
            group.runs * group.counted
        )
    return Night(
        day=day,
        commit=commit,
        held=counts[Outcome.HELD],
        known=counts["known"],
        violated=counts[Outcome.VIOLATED],
        inconclusive=counts[Outcome.UNKNOWN] + counts[Outcome.ENVIRONMENT],
        missing=missing.get((day, commit), 0),
        reported=any(group.given for group in groups),
        commit_url=_last_url(groups, lambda group: group.commit_url),
        job_url=_last_url(groups, lambda group: group.job_url),
        branch=max(groups, key=lambda group: (group.branch is not None, group.first_us)).branch,
    )


def _occurrence(item: tuple[str, Sequence[Group]]) -> Occurrence:
    campaign, groups = item
    seeds = sorted({seed for group in groups for seed in group.seeds})
    return Occurrence(campaign, sum(group.runs for group in groups), tuple(seeds[:MAX_SEEDS]), len(seeds[MAX_SEEDS:]))


def _last_url(groups: Iterable[Group], url: Callable[[Group], str | None]) -> str | None:
    return web_url(max(((group.first_us, url(group) or "") for group in groups if url(group)), default=(0, ""))[1])
