"""Groups failed runs by cause. The cause is a run's first violation; its other violations are listed under it.

In the list that people read, a missed limit is a cause too, so a run can count under several.
"""

from dataclasses import dataclass

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as F

from kcontroller_chaos.analysis.failed_calls import call_lines, timeout_of
from kcontroller_chaos.catalogue.limits import LIMITS
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history import former
from kcontroller_reports.aggregates.figures import aggregate, without_numbers
from kcontroller_reports.aggregates.flags import INVOCATION
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.aggregates.sites import bug_key, line_sql, own_line_sql, site_sql
from kcontroller_reports.columns import DETAIL, LAPSED, UNFINISHED, VERDICT
from pytest_kcontroller.utils.text import json_or_none

SHOWN_PLUGIN_BUGS = 4
LIMITS_BY_NAME = {limit.name: limit for limit in LIMITS}
LIMIT_NAMES_SQL = ", ".join(f"'{name}'" for name in LIMITS_BY_NAME)


@dataclass(frozen=True, slots=True)
class PluginBug:
    """The first run in which a plugin broke a certain rule, or raised an exception at a certain line."""

    campaign: str
    seed: int | None
    witness: str


@dataclass(frozen=True, slots=True)
class Consequence:
    """Another invariant that a failure's runs violated, in this number of `runs`."""

    invariant: str
    kind: str | None
    runs: int
    seen: str | None
    where: str | None
    began_us: int | None
    witness: str | None = None

    @property
    def failed_call(self) -> list[str]:
        """The traceback and the input, if a plugin failed."""
        return call_lines(json_or_none(self.witness or ""), local=False)


@dataclass(frozen=True, slots=True)
class Failure:
    """Runs with the same settings that failed for the same cause. The other fields describe the first of them."""

    setup: str
    verdict: str
    cause: str
    runs: int
    known: int  # the number of runs in which the campaign expects it
    campaign: str
    campaign_file: str | None
    seed: int | None
    run: str
    directory: str
    backend: str | None
    mutant: str | None
    noop_fault: str | None
    expected: str | None
    seen: str | None
    where: str | None
    kind: str | None
    witness: str | None
    began_us: int | None
    parts: dict[str, str | None]
    faults: tuple[str, ...]  # the example's faults that were applied before the violation, in order
    consequences: tuple[Consequence, ...]
    cause_key: str = ""  # the value of `cause_key()`, which identifies the cause across seeds
    location: str | None = None  # the example's path or URL; None if it is packed
    setup_key: str = ""
    example: Run | None = None
    plugin_bugs: tuple[PluginBug, ...] = ()  # of all its runs
    site: str = ""  # see `sites.py`
    invocation: str | None = None  # see `flags.py`
    line: str = ""  # see `sites.py`
    canonical_line: str = ""  # as in its origin
    campaigns: tuple[tuple[str, str, int], ...] = ()  # each campaign's name and file, and its number of these runs
    owner: str | None = None  # the `campaign` of its origin
    since: str | None = None  # the first bad revision, if it has an owner
    known_reason: str | None = None  # why a campaign expects it, and until when
    lapsed: str | None = None  # the example's known failures whose date has passed

    @property
    def timeout_s(self) -> float:
        """The time limit that a plugin's call exceeded, or 0. A store keeps older runs as they were written."""
        return timeout_of(json_or_none(self.witness or "")) or former.timeout_s(self.seen or "")

    @property
    def bug(self) -> str:
        return bug_key(self.site, self.canonical_line or self.line)

    @property
    def is_limit(self) -> bool:
        return self.verdict == Outcome.VIOLATED and self.cause in LIMITS_BY_NAME

    @property
    def place(self) -> str:
        """Where it occurred. A limit on a total only names its figure, which is no place."""
        return "" if self.where is None or self.where.startswith("figures.") else self.where

    @property
    def key(self) -> tuple[str, ...]:
        """Equals the `key` of its origin."""
        return self.setup, self.verdict, self.cause_key, bug_key(self.site, self.line), self.owner or ""

    @property
    def outcome(self) -> str:
        """The verdict, or `known` if the campaign expects the violation in every run."""
        return "known" if self.verdict == Outcome.VIOLATED and self.known == self.runs else self.verdict


# A run's violations, ordered: unexpected, then safety, then earliest.
# A loss may be one that Kafka allows, so its limit must not hide a later violation.
_VIOLATIONS = """sort_array(transform(
    filter(result.invariants, i -> i.verdict = 'violated' AND i.name IS NOT NULL),
    i -> struct(
        coalesce(i.known != '', false) AS known, i.kind <=> 'liveness' AS liveness,
        i.began_us IS NULL OR i.name IN ('max_records_lost', 'max_offsets_rewritten') AS untimed,
        i.began_us AS began_us, i.name AS invariant, i.kind AS kind, i.expected AS expected, i.seen AS seen,
        i.`where` AS `where`, i.witness AS witness, nullif(i.known, '') AS known_reason)))"""
_WITNESS = "get(violations, 0).witness"
_IS_KNOWN = "(known IS NOT NULL OR get(violations, 0).known <=> true)"
_EXAMPLE_ORDER = f"{_IS_KNOWN}, damage IS NOT NULL, campaign, seed, run, directory, started"


def _cause(verdict: str, detail: str, *, masked: bool) -> str:
    """Only a violated run has a violation as its cause: a liveness violation does not count if the environment failed.

    Invariant names are never masked, because they may contain a znode path.
    """

    def reason(*texts: str) -> str:
        text = f"coalesce({', '.join(texts)}, 'no reason was recorded')"
        return without_numbers(text) if masked else text

    return f"""CASE WHEN {verdict} = 'held' OR {UNFINISHED} AND {verdict} = 'unknown' THEN NULL
        WHEN {verdict} = 'violated' THEN coalesce(get({_VIOLATIONS}, 0).invariant, {reason(detail)})
        ELSE {reason("damage", detail)} END"""


CAUSE = _cause(VERDICT, f"nullif({DETAIL}, '')", masked=False)
CAUSE_KEY = _cause(VERDICT, f"nullif({DETAIL}, '')", masked=True)


def cause() -> Column:
    """Why a run row failed. Null if the run held or did not finish."""
    return F.expr(CAUSE)


def cause_key() -> Column:
    """Like `cause`, but equal for reasons that differ only in numbers, such as ids and times."""
    return F.expr(CAUSE_KEY)


def with_cause(runs: DataFrame) -> DataFrame:
    """Adds `cause` and `cause_key` to the rows of `with_run_columns`."""
    text, key = (_cause("verdict", "detail", masked=masked) for masked in (False, True))
    return runs.selectExpr("*", f"{text} AS cause", f"{key} AS cause_key")


def failure_rows(runs: DataFrame, example: str, *, by_site: bool = False) -> DataFrame:
    """Returns one row per setup, verdict and cause, from the rows of `with_cause`.

    `by_site` gives the list that people read, which also separates sites and lines, or else the campaigns of a
    violation, and has each missed limit. The example is the first run, if possible unexpected and undamaged. The row
    has its `cause`, its `violations`, its `faults` as JSON, and the value of the SQL expression `example`. `later` counts
    the runs of each later violation, and `campaigns` those of each campaign file.
    """
    keys = ["setup", "verdict", "cause_key"]
    failed = runs.where("cause IS NOT NULL")
    failed = failed.selectExpr("*", f"if(verdict = 'violated', {_VIOLATIONS}, NULL) AS violations")
    if by_site:
        keys += ["site", "line", "owner"]
        failed = _with_limits_as_causes(failed)
    details = f"""struct({example} AS example, setup_key, cause, site, line, violations, to_json(result.faults) AS faults,
        to_json({INVOCATION}) AS invocation, {LAPSED} AS lapsed)"""
    counts = "transform(array_distinct(names), name -> struct(name, size(filter(names, one -> one = name)) AS runs))"
    by_file = "transform(array_distinct(files), f -> struct(f.campaign, f.file, size(filter(files, one -> one = f))))"
    previous = "lag(bug) OVER (PARTITION BY setup, verdict, cause_key ORDER BY bug, campaign, seed, run, directory)"
    bugs = f"sort_array(collect_list(if(first_of_bug, struct(campaign, seed, {_WITNESS} AS witness), NULL)))"
    return aggregate(
        failed.selectExpr("*", f"{site_sql(_WITNESS)} AS site", f"{own_line_sql(_WITNESS)} AS line")
        .selectExpr("*", f"concat(nullif(site, ''), ' ', {line_sql(_WITNESS)}) AS bug")
        .selectExpr("*", f"NOT bug <=> {previous} AS first_of_bug")
        .selectExpr("*", "if(verdict = 'violated' AND site = '', struct(campaign, campaign_file), NULL) AS owner")
        .groupBy(*keys),
        runs="count(*)",
        known=f"count_if({_IS_KNOWN})",
        known_reason="min(nullif(get(violations, 0).known_reason, ''))",
        names="flatten(collect_list(slice(violations.invariant, 2, 1000)))",
        files="collect_list(struct(coalesce(campaign, '') AS campaign, coalesce(campaign_file, '') AS file))",
        plugin_bugs=f"slice({bugs}, 1, {SHOWN_PLUGIN_BUGS + 1})",
        details=f"min_by({details}, struct({_EXAMPLE_ORDER}))",
    ).selectExpr(
        "cause_key",
        "runs",
        "known",
        "known_reason",
        "plugin_bugs",
        f"{counts} AS later",
        f"{by_file} AS campaigns",
        "details.*",
    )


def _with_limits_as_causes(failed: DataFrame) -> DataFrame:
    """Repeats a run for each further limit that it missed unexpectedly, with that limit as its first violation."""
    limits = f"filter(violations, (v, place) -> place > 0 AND NOT v.known AND v.invariant IN ({LIMIT_NAMES_SQL}))"
    reordered = "concat(filter(violations, v -> v.invariant = lead), filter(violations, v -> v.invariant != lead))"
    leads = f"concat(array(cause_key), coalesce({limits}.invariant, array()))"
    return failed.selectExpr("*", f"explode({leads}) AS lead").selectExpr(
        "* EXCEPT (cause, cause_key, violations, lead)",
        "if(lead = cause_key, cause, lead) AS cause",
        f"if(lead = cause_key, violations, {reordered}) AS violations",
        "lead AS cause_key",
    )
