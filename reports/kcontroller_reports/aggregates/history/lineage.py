"""Follows each failure through the revisions of runs that are comparable with each other."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Literal

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.edits import EditedEpisode, edited_episode
from kcontroller_reports.aggregates.history.episodes import Episode, Evidence, episodes_of, seed_numbers, state_of
from kcontroller_reports.aggregates.history.groups import FailureKey, Group, Seed, last_url
from kcontroller_reports.aggregates.history.revisions import Revisions
from kcontroller_reports.aggregates.history.spellings import is_same_source
from kcontroller_reports.aggregates.history.values import (
    Absence,
    Gone,
    Occurrence,
    OpenFailure,
    Origin,
    Retest,
    Revision,
)
from kcontroller_reports.aggregates.sites import parse_site

MAX_SEEDS = 20


class Lineage:
    """The runs of one configuration at all revisions or, with a `campaign`, only those of that campaign.

    A failure is followed across edits of its campaign file, and only on the report's branch.
    """

    def __init__(self, name: str, groups: Sequence[Group], revisions: Revisions, campaign: str = "") -> None:
        self._campaign = campaign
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
        stored = {(group.revision, group.failure, group.edited) for group in ordered if group.counted}
        self._runs = [
            group for group in ordered if group.counted or (group.revision, group.failure, group.edited) not in stored
        ]
        self._counted = [group for group in self._runs if not group.edited]  # the evidence about revisions
        self._commits_since_us = min((group.first_us for group in groups if group.commit), default=0)
        self._evidence: dict[tuple[FailureKey, bool], dict[str, Evidence]] = {}
        self._chains: dict[tuple[FailureKey, bool, str], tuple[dict[str, Evidence], list[Episode]]] = {}

    def origins(self) -> Iterator[Origin]:
        failed = (group for group in self._given if group.cause_key is not None)
        by_line = grouped(failed, lambda group: (group.setup, group.failure, group.source_of(group.failure.cause).line))
        for its in by_line.values():
            clean = [group for group in its if not group.edited]
            origin = self._origin(clean) if clean else None
            if len(clean) < len(its) and (origin is None or origin.has_ended):
                origin = self._edited_origin(sorted(its, key=lambda group: group.edited))
            if origin:
                yield replace(origin, occurrences=_occurrences(its))

    def open(self) -> Iterator[OpenFailure]:
        """Yields the failures in the history of the last tested revision that have not ended, except those of mutants."""
        line = [group for group in self._runs if not group.altered and self._tested.leads_to_last(group.revision)]
        campaigns = grouped(line, lambda group: group.placed_campaign)
        last_us = {campaign: max(group.first_us for group in its) for campaign, its in campaigns.items()}
        reported = {(group.revision, group.failure, group.known) for group in self._given}
        failed = (group for group in line if group.cause_key is not None)
        listed = set()
        clean_first = sorted(failed, key=lambda group: group.edited)
        for (failure, edited), its in grouped(clean_first, lambda group: (group.failure, group.edited)).items():
            if failure in listed:
                continue
            latest = [group for group in its if group.revision == its[-1].revision]
            if all(self._tested.has_left_setup(campaigns[group.placed_campaign]) for group in latest):
                continue
            # The example comes last: an unexpected failure, in the campaign that has waited longest for a run.
            latest.sort(key=lambda group: (not group.known, -last_us[group.placed_campaign]))
            if edited:  # one commit can have several episodes of edited runs
                latest.sort(key=lambda group: max((us for _, us in group.starts()), default=group.first_us))
            example = latest[-1]
            origin = self._edited_origin(latest) if edited else self._origin(latest)
            if not origin.has_ended:
                listed.add(failure)
                yield OpenFailure(
                    origin=origin,
                    reported=(example.revision, example.failure, example.known) in reported,
                    campaign=example.campaign,
                    last_ran=max(group.day for group in campaigns[example.placed_campaign]),
                    example_started_us=example.first_us,
                    retests=tuple(self._retests(example)),
                )

    def _retests(self, example: Group) -> Iterator[Retest]:
        """Returns what the runs after the example's revision show about each campaign's failing seeds."""
        if example.edited:
            edits = self._edited_episode(example)
            return _retests(edits.seeds, edits.ran, edits.passed, edits.ran_edited)
        failure = example.failure
        timeline, episodes = self._episodes(failure, example)
        at = timeline[example.revision]
        episode = next(episode for episode in episodes if any(at is evidence for evidence in episode.bad))
        failing = [group for group in self._counted if group.fails(failure)]
        is_invariant = any(failure.cause in group.violated for group in failing)
        starts = (start for group in failing if group.revision == example.revision for start in group.starts())
        failed_us = {seed[:2]: started_us for seed, started_us in sorted(starts, key=lambda start: start[1])}
        ran = set()
        ran_clean = set()
        held = set()
        for group in self._comparable(self._runs, failing):
            name = group.revision
            is_later = name != example.revision
            if not self._tested.leads_to_last(name) or (
                is_later and not self._ancestry.follows(name, example.revision)
            ):
                continue
            again = {seed[:2] for seed, us in group.starts() if is_later or us > failed_us.get(seed[:2], 0)}
            ran |= again
            if group.edited:
                continue
            ran_clean |= again
            has_passed = not group.fails(failure) and group.passes(failure, is_invariant=is_invariant)
            if has_passed or group.is_excused(failure):
                held |= again
        return _retests(episode.failing_seeds, ran, held, ran - ran_clean)

    def _edited_episode(self, at: Group) -> EditedEpisode:
        failing = [group for group in self._runs if group.edited and group.fails(at.failure)]
        line = [
            group for group in self._runs if group.revision == at.revision or self._tested.leads_to_last(group.revision)
        ]
        return edited_episode(at, list(self._comparable(line, failing)), self._ancestry)

    def _edited_origin(self, its: Sequence[Group]) -> Origin:
        """Like `_origin`, if the last group is edited. Clean runs that have the same failure date it."""
        last = its[-1]
        failure = last.failure
        source = last.source_of(failure.cause)
        origin = self._committed_origin(last)
        if origin is None:
            episode = self._edited_episode(last)
            first = episode.failed[0]
            past = None if episode.gone else self._why_edit_is_past(last)
            origin = Origin(
                setup=last.setup,
                verdict=failure.verdict,
                cause_key=failure.cause,
                new=first.day == last.day,
                first_commit=None,
                first_day=first.day,
                first_campaign=first.campaign,
                earlier_runs=0,
                last_held=None,
                runs=len(episode.failed),
                revisions=0,
                last_day=episode.failed[-1].day,
                state="past" if past else episode.state,
                first_bad=episode.first_bad,
                gone=episode.gone,
                past=past,
                failed_day=first.day,
                configuration=self._name,
                campaign=self._campaign,
                edited=True,
            )
        return replace(
            origin,
            setup=last.setup,
            setup_key=last.setup_key,
            occurrences=_occurrences(its),
            site=source.site,
            line=source.line,
            canonical_line=source.canonical_line,
        )

    def _committed_origin(self, edited: Group) -> Origin | None:
        """Returns the origin of the clean runs whose failure these edited runs repeat or anticipate, if there are any."""
        follows = self._ancestry.follows
        failed = [group for group in self._counted if group.cause_key is not None and group.failure == edited.failure]
        for group in failed:
            if group.first_us > edited.first_us and follows(group.revision, edited.revision):
                return self._origin([group])
        earlier = [group for group in failed if follows(edited.revision, group.revision)]
        if not earlier:
            return None
        origin = self._origin(earlier[-1:])
        if not origin.has_ended:
            return replace(origin, new=False, state="still failing", gone=None)
        is_after_fix = origin.gone is not None and follows(edited.revision, origin.gone.commit or origin.gone.day)
        return None if is_after_fix else origin

    def _why_edit_is_past(self, edited: Group) -> Literal["other history", "campaign retired"] | None:
        if not self._tested.leads_to_last(edited.revision):
            return "other history"
        return "campaign retired" if self._tested.is_retired(edited.campaign) else None

    def _origin(self, its: Sequence[Group]) -> Origin:
        """Returns the origin of the failure that these groups have, as seen from the last one."""
        last = its[-1]
        failure = last.failure
        timeline, episodes = self._episodes(failure, last)
        bad = [evidence for evidence in timeline.values() if evidence.failed]
        at = timeline[last.revision]
        number, episode = next(
            (n, episode) for n, episode in enumerate(episodes) if any(at is evidence for evidence in episode.bad)
        )
        first = next(
            group
            for group in self._counted
            if self._revisions[group.revision] is bad[0].revision and group.fails(failure)
        )
        latest = episodes[-1]
        is_back = latest is not episode and not (latest.gone and latest.gone.ends_failure)
        state = state_of(episode, returned=number > 0, at=at, night=max(group.day for group in its))
        ended = episode.gone is not None and episode.gone.ends_failure
        past = None if ended else self._why_past(last.revision, timeline.values())
        last_good = self._last_good(failure, episode)
        source = last.source_of(failure.cause)
        return Origin(
            setup=last.setup,
            verdict=failure.verdict,
            cause_key=failure.cause,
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
            first_bad=episode.first_bad,
            gone=episode.gone,
            episodes=number + 1,
            returned=latest.first_bad if is_back else None,
            occurrences=_occurrences(its),
            commit_url=at.revision.url,
            job_url=last_url(its, lambda group: group.job_url),
            past=past,
            broke_in=self._tested.between(last_good, episode.bad[0].revision),
            setup_key=last.setup_key,
            failed_day=episode.failed_day,
            outside_git=episode.outside_git,
            site=source.site,
            line=source.line,
            canonical_line=source.canonical_line,
            similar=self._similar(failure, episode),
            configuration=self._name,
            campaign=self._campaign,
            hidden=None if ended else self._hidden_at(failure, episode.bad[-1]),
        )

    def _last_good(self, failure: FailureKey, episode: Episode) -> Absence | None:
        good = episode.last_good
        if good is None or episode.outside_git:
            return None
        return replace(good, conclusive=False, ancestry_unknown=False) if self._similar(failure, episode) else good

    def _similar(self, failure: FailureKey, episode: Episode) -> str:
        """Returns the function or line of an earlier failure, if the runs cannot tell whether it is the same bug."""
        first = episode.bad[0]
        source = min(first.sources)
        if not source.site:
            return ""
        for latest in episode.bad[-1].sources - first.sources:
            if not any(is_same_source(latest, earliest) for earliest in first.sources):
                return parse_site(source.site).function

        # Another line of this site, which failed since the last pass and then no longer, may only have been edited.
        follows = self._ancestry.follows
        name = self._ancestry.names[first.place]
        good = episode.last_good
        at_site = (group for group in self._counted if group.source_of(failure.cause).site == source.site)
        until_first = (group for group in at_site if follows(name, group.revision))
        last_failed = {group.bug_of(failure.cause): group for group in until_first}
        for group in last_failed.values():
            line = group.source_of(failure.cause).line
            revision = group.revision
            has_passed_since = (
                good and good.conclusive and good.same_seeds and follows(good.commit or good.day, revision)
            )
            if revision != name and not has_passed_since:
                return line or parse_site(source.site).function
        return ""

    def _hidden_at(self, failure: FailureKey, last_bad: Evidence) -> Revision | None:
        """Returns the first later revision at which a failing seed failed at another site."""
        name = self._ancestry.names[last_bad.place]
        failed = seed_numbers(last_bad.failed)
        for group in self._counted:
            if not group.hides(failure) or not self._tested.leads_to_last(group.revision):
                continue
            is_later = group.revision != name and self._ancestry.follows(group.revision, name)
            if is_later and any((group.campaign, seed) in failed for seed in group.seeds):
                return self._revisions[group.revision]
        return None

    def _why_past(self, name: str, timeline: Iterable[Evidence]) -> Literal["other history", "campaign retired"] | None:
        if not self._tested.leads_to_last(name):
            return "other history"
        failing = {
            campaign: seeds is evidence.failed
            for evidence in timeline
            for seeds in (evidence.passed, evidence.failed)
            for campaign, *_ in seeds
        }  # by each campaign's last evidence
        retired = [self._tested.is_retired(campaign) for campaign, failed in failing.items() if failed]
        return "campaign retired" if retired and all(retired) and name != self._tested.last else None

    def gone(self) -> Iterator[Gone]:
        """Yields the violations that the report's last revision shows to be fixed, or is the first to lack.

        It adds those whose seeds passed earlier without proving a fix.
        """
        if not self._given:
            return
        last = max(reversed(self._given), key=lambda group: self._tested.leads_to_last(group.revision))
        now = self._revisions[last.revision]
        violated = (group for group in self._counted if group.verdict == Outcome.VIOLATED and not group.altered)
        for failure in {group.failure for group in violated if group.cause_key}:
            episodes = self._episodes(failure, last)[1]
            if not episodes or (gone := (episode := episodes[-1]).gone) is None:
                continue
            is_news = now is (episode.proved_at or episode.after[0].revision)
            if is_news or (gone.ends_failure and self._awaits_proof(episode)):
                first = episode.first_bad
                final = episode.bad[-1].revision
                state: Literal["fixed", "not seen"] = "fixed" if gone.conclusive else "not seen"
                good = self._last_good(failure, episode)
                broke_in = self._tested.between(good, first) if good and good.conclusive else None
                # The passes before the proof may have missed a bug that was still there.
                fixed_by = episode.proved_at
                by_commit = gone.conclusive and not episode.outside_git
                fixed_in = self._tested.between(final, fixed_by) if fixed_by and by_commit else None
                verdict, cause, _ = failure
                site, line, _, canonical_line = min(episode.bad[-1].sources)
                yield Gone(
                    self._name,
                    verdict,
                    cause,
                    state,
                    first,
                    final,
                    gone,
                    broke_in,
                    fixed_in,
                    site,
                    line,
                    episode.failed_day,
                    canonical_line,
                    self._campaign,
                )

    def _awaits_proof(self, episode: Episode) -> bool:
        retired = (self._tested.is_retired(campaign) for campaign, *_ in episode.bad[-1].failed)
        return episode.fix is None and not all(retired)

    def _episodes(self, failure: FailureKey, at: Group) -> tuple[dict[str, Evidence], list[Episode]]:
        """Returns the evidence of a chain of revisions through `at`, by name, and its episodes."""
        key = (failure, at.commit is not None)
        tip = self._tested.tip(at.revision, same_branch=True)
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
            if side := self._side_with_fix(evidence, self._chains[*key, tip][1], tip):
                self._chains[*key, tip] = evaluate(chain(tip, side))
        if name in self._chains[*key, tip][0] or name not in evidence:
            return self._chains[*key, tip]
        # The revision is on another side of a merge.
        before = chain(name, (revision for revision in evidence if ancestry.follows(name, revision)))
        return evaluate(
            before
            + chain(tip, (revision for revision in evidence if revision != name and ancestry.follows(revision, name)))
        )

    def _side_with_fix(self, evidence: dict[str, Evidence], episodes: Sequence[Episode], tip: str) -> list[str]:
        """If the last episode is open but its seeds passed on another side of a merge, returns that side's revisions."""
        if not episodes or ((gone := episodes[-1].gone) and gone.ends_failure):
            return []
        last_bad = episodes[-1].bad[-1]
        follows = self._ancestry.follows
        for name, results in evidence.items():
            has_passed = not results.failed and seed_numbers(last_bad.failed) <= seed_numbers(results.passed)
            if has_passed and results.descends_from(last_bad) and follows(tip, name):
                return [other for other in evidence if follows(name, other) or follows(other, name)]
        return []

    def _comparable(self, groups: Sequence[Group], failing: Sequence[Group]) -> Iterator[Group]:
        """Yields the runs of the campaigns and setups that had the failure, and of other versions of their files."""
        placed = {group.placed_campaign for group in failing}
        campaigns = {group.campaign for group in failing}
        files = {(group.campaign, group.campaign_sha256) for group in groups if group.placed_campaign in placed}
        for group in groups:
            is_edited = group.campaign in campaigns and (group.campaign, group.campaign_sha256) not in files
            if group.placed_campaign in placed or is_edited:
                yield group

    def _timeline(self, groups: Sequence[Group], failure: FailureKey) -> Iterator[tuple[str, Evidence]]:
        failing = [group for group in groups if group.fails(failure)]
        is_invariant = any(failure.cause in group.violated for group in failing)
        failing_seeds = {(group.campaign, seed) for group in failing for seed in group.seeds}
        for name, its in grouped(self._comparable(groups, failing), lambda group: group.revision).items():
            evidence = Evidence(self._revisions[name], self._ancestry.places[name], self._ancestry.proven(name))
            failed: set[int] = set()
            passed: set[int] = set()
            passes: list[tuple[Seed, int]] = []
            for group in its:
                starts = group.starts()
                seeds = (seed for seed, _ in starts)
                if group.fails(failure):
                    evidence.failed.update(seeds if group.seeds else [(group.campaign, -1, 0)])  # run.json has no seed
                    evidence.failed_runs += group.runs
                    evidence.failed_nights.add(group.day)
                    evidence.first_failed_us = min(evidence.first_failed_us, group.first_us)
                    evidence.sources.add(group.source_of(failure.cause))
                    failed.update(group.identities)
                    evidence.excused -= seed_numbers(seed for seed, _ in starts)
                elif group.passes(failure, is_invariant=is_invariant):
                    evidence.passed.update(seeds)
                    evidence.passed_runs += group.runs
                    evidence.passed_nights.add(group.day)
                    passes += starts
                    passed.update(group.identities)
                elif group.is_excused(failure) and (excused := seed_numbers(seeds) & failing_seeds):
                    evidence.excused |= excused
                    evidence.excused_runs += group.runs
                    evidence.excused_nights.add(group.day)
                else:
                    continue
                evidence.plugins.add(group.plugins or "")
                evidence.files.add((group.campaign, group.campaign_sha256 or ""))
            evidence.contradictory = not failed.isdisjoint(passed)
            evidence.last_passed_us = max((us for seed, us in passes if seed in evidence.failed), default=0)
            if evidence.failed or evidence.passed or evidence.excused:
                yield name, evidence


def _retests(
    failing: set[tuple[str, int]], ran: set[tuple[str, int]], held: set[tuple[str, int]], edited: set[tuple[str, int]]
) -> Iterator[Retest]:
    """The arguments are campaigns with seeds. `edited` ran again with uncommitted edits."""
    for campaign, seeds in grouped(sorted(failing), lambda seed: seed[0]).items():
        inconclusive = [seed for seed in seeds if seed in ran and seed not in held]
        not_run = [seed[1] for seed in seeds if seed not in ran]
        yield Retest(
            campaign=campaign,
            failing=len(seeds),
            held=len(held.intersection(seeds)),
            inconclusive=len(inconclusive),
            inconclusive_seeds=tuple(seed[1] for seed in inconclusive[:MAX_SEEDS]),
            not_run=len(not_run),
            not_run_seeds=tuple(not_run[:MAX_SEEDS]),
            edited=bool(inconclusive) and edited.issuperset(inconclusive),
        )


def _occurrences(groups: Sequence[Group]) -> tuple[Occurrence, ...]:
    return tuple(map(_occurrence, sorted(grouped(groups, lambda group: group.campaign).items())))


def _occurrence(item: tuple[str, Sequence[Group]]) -> Occurrence:
    campaign, groups = item
    seeds = sorted({seed for group in groups for seed in group.seeds})
    return Occurrence(campaign, sum(group.runs for group in groups), tuple(seeds[:MAX_SEEDS]), len(seeds[MAX_SEEDS:]))
