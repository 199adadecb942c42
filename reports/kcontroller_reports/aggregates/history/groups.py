"""The aggregated runs from which the driver derives the history of failures."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.runner.provenance import web_url
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.sites import bug_key, parse_site

Seed = tuple[str, int, int]
"""A campaign, a seed's number and the hash of its schedule. With another schedule, it is another seed."""


class FailureKey(NamedTuple):
    """Identifies a failure within a lineage."""

    verdict: str
    cause: str
    bug: str  # see `bug_key`


class Source(NamedTuple):
    """Where a plugin failed; see `sites.py`."""

    site: str = ""
    line: str = ""
    trace: str = ""
    canonical_line: str = ""


@dataclass(frozen=True, slots=True)
class Group:
    """The runs of one campaign, setup and night that have the same result: a row of `history_facts.group_rows`.

    If seeds 1 to 20 ran and seed 7 failed, the night has two groups. With a store, it has each of them twice: once
    `counted` and once `given`.
    """

    base_setup: str  # `setup` without the versions of the code under test
    setup: str
    campaign: str
    commit: str | None
    day: str  # on which the job started, in UTC
    verdict: str
    cause_key: str | None  # the first violation, or why there is no verdict; None if the runs held or did not finish
    violated: Sequence[str]  # invariants
    held: Sequence[str]  # only invariants that the campaign or its file ever violated
    seeds: Sequence[int]  # empty if the campaign never failed
    runs: int
    first_us: int  # the start of the first run
    counted: bool = True  # the runs are evidence: they come from the store, or there is no store
    given: bool = True  # the report covers the runs
    sound: bool = True  # the runs finished, all their faults worked, and they held or were violated
    known: bool = False  # the campaign expects the violations
    altered: bool = False  # by a mutant or a disabled fault
    simulated: bool = True
    identities: Sequence[int] = ()  # hashes, which are equal for identical runs
    committed: str | None = None  # the commit's time
    plugins: str | None = None  # with their versions
    campaign_sha256: str | None = None
    commit_url: str | None = None
    job_url: str | None = None
    last_job_us: int = 0  # the start of the last job
    campaign_file: str | None = None
    branch: str | None = None
    pipeline: str | None = None  # CI's id, which a retry keeps
    setup_key: str = ""  # `base_setup` without a default placement
    platform: str = ""  # `base_setup` without selectors, assignment, kafka_compat and program
    sites: Sequence[str] = ()  # of each of `violated`; see `sites.py`
    lines: Sequence[str] = ()  # like `sites`
    traces: Sequence[str] = ()  # like `sites`
    canonical_lines: Sequence[str] = ()  # like `sites`; see `spellings.py`
    messages: Sequence[tuple[int, int, Sequence[str]]] = ()  # a seed, its schedule's hash, and a message for each site
    trials: Sequence[Sequence[int]] = ()  # each run's seed, the hash of its schedule, and its start
    invocation: str | None = None  # see `flags.py`; None if the campaign never failed
    missed_limits: Sequence[str] = ()  # those of `violated` that are limits, unless the campaign expects that
    excused: Sequence[str] = ()  # like `held`; invariants that these runs cannot violate, see `evaluation/fallback.py`
    edited: bool = False  # a tracked file differed from `commit`

    @property
    def revision(self) -> str:
        return self.commit or self.day

    @property
    def placed_campaign(self) -> tuple[str, str]:
        """Tells a campaign's default placements apart, because a bug may need one of them."""
        return self.campaign, self.base_setup

    @property
    def failure(self) -> FailureKey:
        cause = self.cause_key or ""
        return FailureKey(self.verdict, cause, self.bug_of(cause))

    def source_of(self, cause: str) -> Source:
        if not self.sites or cause not in self.violated:
            return Source()
        index = self.violated.index(cause)
        columns = self.sites, self.lines, self.traces, self.canonical_lines
        return Source(*(texts[index] if texts else "" for texts in columns))

    def bug_of(self, cause: str) -> str:
        source = self.source_of(cause)
        return bug_key(source.site, source.canonical_line or source.line)

    def starts(self) -> list[tuple[Seed, int]]:
        """Returns the seed and the start of each run."""
        trials = self.trials or [(seed, 0, self.first_us) for seed in self.seeds]
        return [((self.campaign, seed, schedule), started_us) for seed, schedule, started_us in trials]

    def fails(self, failure: FailureKey) -> bool:
        has_cause = self.cause_key == failure.cause or failure.cause in self.violated
        return has_cause and self.verdict == failure.verdict and self.bug_of(failure.cause) == failure.bug

    def hides(self, failure: FailureKey) -> bool:
        """Whether another failure may have taken its place.

        A run records only one site of an invariant. And a plugin that fails in one way may never reach its other bug.
        """
        if failure.cause in self.violated:
            return self.bug_of(failure.cause) != failure.bug
        if self.known or not failure.bug:
            return False
        return any(parse_site(site).plugin == parse_site(failure.bug).plugin for site in self.sites)

    def passes(self, failure: FailureKey, *, is_invariant: bool) -> bool:
        if is_invariant:
            return self.sound and failure.cause in self.held and not self.hides(failure)
        return self.sound and (self.verdict == Outcome.HELD or failure.verdict != Outcome.VIOLATED)

    def is_excused(self, failure: FailureKey) -> bool:
        return self.sound and failure.cause in self.excused


def is_shared_name(campaign: Sequence[Group]) -> bool:
    """Whether different files had the name of this campaign at one revision."""
    for its in grouped(campaign, lambda group: group.revision).values():
        files = {group.campaign_file for group in its}
        texts = {group.campaign_sha256 for group in its}
        if len(files) > 1 and len(texts) > 1:
            return True
    return False


def last_url(groups: Iterable[Group], url: Callable[[Group], str | None]) -> str | None:
    return web_url(max(((group.first_us, url(group) or "") for group in groups if url(group)), default=(0, ""))[1])
