"""What a report knows about the past of its runs. `dataclasses.asdict` gives valid JSON for every class.

A *revision* is a commit, or a day (UTC) for runs without one. Every URL is http(s), or None.
"""

from dataclasses import dataclass
from typing import Literal, NamedTuple

from kcontroller_reports.aggregates.history.trends import Trend
from kcontroller_reports.aggregates.sites import bug_key

State = Literal["first seen", "new", "still failing", "back again", "flaky", "fixed", "not seen", "past"]
"""`first seen`: no earlier run could have shown the failure. `not seen`: absent since, but no fix is proven."""


class Identity(NamedTuple):
    """Identifies a failure across commits and defaults."""

    configuration: str
    campaign: str  # as in `Origin`
    verdict: str
    cause: str
    bug: str


@dataclass(frozen=True, slots=True)
class Revision:
    commit: str | None
    day: str
    url: str | None = None

    @property
    def name(self) -> str:
        return self.commit or self.day


@dataclass(frozen=True, slots=True)
class Absence:
    """A revision at which `runs` runs could have shown a failure, and none did."""

    commit: str | None
    day: str
    runs: int
    url: str | None = None
    same_seeds: bool = True  # a seed that fails elsewhere passed
    conclusive: bool = True  # by `same_seeds`, or because so many runs would rarely miss the failure
    changed: tuple[str, ...] = ()  # what differs from the nearest bad revision: `plugins`, `campaign file`, `schedule`
    ancestry_unknown: bool = False  # the only reason why it is not `conclusive`
    excused: bool = False  # a failing seed can no longer violate the invariant

    @property
    def ends_failure(self) -> bool:
        """Whether these runs could have shown the failure, which is therefore no longer current."""
        return self.conclusive or self.same_seeds or self.ancestry_unknown


@dataclass(frozen=True, slots=True)
class CommitRange:
    """The commits after `start` up to `end`, as in `git log START..END`. Their number is None if it is not known."""

    start: str
    end: str
    commits: int | None
    url: str | None


@dataclass(frozen=True, slots=True)
class Occurrence:
    """The report's runs of one campaign that have a failure. `seeds` are the lowest ones."""

    campaign: str
    runs: int
    seeds: tuple[int, ...]
    seeds_omitted: int = 0


@dataclass(frozen=True, slots=True)
class Origin:
    """Since when a failure occurs. `setup`, `campaign`, `verdict`, `cause_key`, `site` and `line` identify it in the report.

    The `first_*` fields describe its first occurrence ever. `first_bad` and `last_held` enclose the start of the
    episode that the report's runs belong to.
    """

    setup: str
    verdict: str
    cause_key: str
    new: bool  # no earlier revision had this failure
    first_commit: str | None
    first_day: str
    first_campaign: str
    earlier_runs: int  # that could have shown it, before the first revision with the failure
    last_held: Absence | None
    runs: int  # with this failure, at any revision
    revisions: int  # with this failure
    last_day: str = ""
    later_runs: int = 0  # that could have shown it, after the last revision with the failure
    state: State = "first seen"
    first_bad: Revision | None = None
    gone: Absence | None = None  # the first revision after the episode, and the passing runs since
    episodes: int = 1  # up to and including this one
    returned: Revision | None = None  # the first bad revision of the latest episode, if that is later and current
    occurrences: tuple[Occurrence, ...] = ()
    commit_url: str | None = None  # of the commit of `setup`
    job_url: str | None = None  # the CI job of the report's last run with this failure
    past: Literal["other history", "campaign retired"] | None = None  # why the state is `past`
    broke_in: CommitRange | None = None  # from `last_held` to `first_bad`
    setup_key: str = ""
    failed_day: str = ""  # of the episode's first failing run, at any commit
    outside_git: bool = False  # identical runs held and later only failed, so there is no `broke_in`
    site: str = ""
    configuration: str = ""
    hidden: Revision | None = None  # from here on, a failing seed fails at another site, which may hide this one
    line: str = ""  # the text of the failing line in the user's code
    similar: str = ""  # where an earlier failure occurred that may be the same bug; then no range is certain
    canonical_line: str = ""  # another spelling of `line` that identifies the failure, if there is one
    campaign: str = ""  # that a violation without a site belongs to: its last name, with its file if two share that
    edited: bool = False  # only runs with uncommitted edits showed it, so it names no commit

    @property
    def bug(self) -> str:
        return bug_key(self.site, self.canonical_line or self.line)

    @property
    def has_ended(self) -> bool:
        return self.state == "past" or (self.gone is not None and self.gone.ends_failure and not self.returned)

    @property
    def key(self) -> tuple[str, ...]:
        """Equals the `key` of its failure."""
        return self.setup, self.verdict, self.cause_key, bug_key(self.site, self.line), self.campaign

    @property
    def identity(self) -> Identity:
        return Identity(self.configuration or self.setup_key, self.campaign, self.verdict, self.cause_key, self.bug)


@dataclass(frozen=True, slots=True)
class Gone:
    """A failure that the report's last revision no longer has. `setup` is its configuration."""

    setup: str
    verdict: str
    cause_key: str
    state: Literal["fixed", "not seen"]
    first_bad: Revision
    last_bad: Revision
    gone: Absence  # the first revision without it, and the runs since `last_bad`
    broke_in: CommitRange | None = None
    fixed_in: CommitRange | None = None
    site: str = ""
    line: str = ""  # as in `Origin`
    failed_day: str = ""  # as in `Origin`
    canonical_line: str = ""  # as in `Origin`
    campaign: str = ""  # as in `Origin`

    @property
    def identity(self) -> Identity:
        return Identity(self.setup, self.campaign, self.verdict, self.cause_key, self.bug)

    @property
    def bug(self) -> str:
        return bug_key(self.site, self.canonical_line or self.line)


@dataclass(frozen=True, slots=True)
class Retest:
    """What became of the seeds of one campaign that had a failure. The lists have the lowest seeds."""

    campaign: str
    failing: int
    held: int
    inconclusive: int  # ran again, but could not show whether the failure is gone
    inconclusive_seeds: tuple[int, ...]
    not_run: int
    not_run_seeds: tuple[int, ...]
    edited: bool = False  # all inconclusive seeds ran with uncommitted edits


@dataclass(frozen=True, slots=True)
class OpenFailure:
    """A failure that no later run has ended. `origin` describes its last bad revision, which may not be `reported`."""

    origin: Origin
    reported: bool
    campaign: str  # of the example run
    last_ran: str  # the last day on which that campaign ran with this setup
    example_started_us: int
    retests: tuple[Retest, ...] = ()  # since the last bad revision


@dataclass(frozen=True, slots=True)
class GroupedHistory:
    """The history of failures. `open` also covers stored runs that the report was not given."""

    origins: tuple[Origin, ...] = ()
    gone: tuple[Gone, ...] = ()  # fixed ones first
    open: tuple[OpenFailure, ...] = ()


@dataclass(frozen=True, slots=True)
class Night:
    """The runs of one day (UTC) and commit, without mutants. The counts do not overlap."""

    day: str
    commit: str | None
    held: int
    known: int  # with expected violations only
    violated: int
    inconclusive: int  # finished as unknown or environment
    missing: int
    reported: bool  # the report covers some of these runs
    commit_url: str | None = None
    job_url: str | None = None
    branch: str | None = None
    unfinished: int = 0


@dataclass(frozen=True, slots=True)
class Missing:
    """Of the `planned` runs of one batch, `runs` are absent."""

    commit: str | None
    day: str
    planned: int
    runs: int
    campaigns: tuple[str, ...]  # that lack runs
    seeds: str  # that any of them lacks, such as `2, 4, 10..20`; may be cut short
    shards: tuple[int, ...]  # from which no run arrived
    shard_count: int
    stopped: tuple[str, ...] = ()  # why shards stopped early, such as `--max-seconds 600`
    job_url: str | None = None
    campaign_seeds: tuple[str, ...] = ()  # the seeds that each of `campaigns` lacks


@dataclass(frozen=True, slots=True)
class Flaky:
    """A seed that was `violated` in some of its identical `runs`, and held in the others."""

    campaign: str
    setup: str
    commit: str | None
    seed: int
    violated: int
    runs: int
    cause: str  # of the last violated run
    directory: str  # of that run
    last_day: str


@dataclass(frozen=True, slots=True)
class History:
    """The `omitted` fields count what exceeds the limits."""

    flaky: tuple[Flaky, ...] = ()
    flaky_omitted: int = 0
    trends: tuple[Trend, ...] = ()
    trends_omitted: int = 0
    nights: tuple[Night, ...] = ()  # the last 30, oldest first; empty if there is only one
    missing: tuple[Missing, ...] = ()  # of the report's batches, newest first
    skipped: tuple[Missing, ...] = ()  # runs that a job was meant to skip, as with --fail-fast; not missing
    commits: tuple[str, ...] = ()  # of the report's runs, the last tested one last; may be empty if there is only one
    by_site: GroupedHistory = GroupedHistory()
    branch: str | None = None  # that `by_site` follows

    @property
    def missing_runs(self) -> int:
        return sum(gap.runs for gap in self.missing)

    def origin(self, setup: str, verdict: str, cause_key: str) -> Origin | None:
        """Returns the newest origin of a cause, or None if its runs have no readable start."""
        key = (setup, verdict, cause_key)
        alike = (origin for origin in self.by_site.origins if (origin.setup, origin.verdict, origin.cause_key) == key)
        return max(alike, key=lambda origin: (origin.new, origin.first_day), default=None)
