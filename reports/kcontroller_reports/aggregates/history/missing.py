"""Finds the planned runs that neither the report nor the store has.

A *job* is one call of `campaign run`, or one pytest session. Jobs with the same commit, campaigns, seeds and options form
one *batch* if they belong to the same CI pipeline or, without one, start within 12 hours. A later job can supply the shards
that a batch lacks. docs/4-internals/trends.md (Missing runs) defines *skipped* runs.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from kcontroller_chaos.campaign.seeds import format_seeds, parse_seeds
from kcontroller_chaos.runner.provenance import web_url
from kcontroller_chaos.search.batch_plan import shares
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.values import Missing

BATCH_US = 12 * 3600 * 10**6
OPEN_ENDED = 10_000
MAX_LISTED = 10
_MAX_SEARCHED = 100_000
_MAX_SHARDS = 100_000

#: An aggregate over run rows, whose values are the argument of `may_lack_runs`.
PLANNED = """struct(count_if(copy_of IS NULL AND info.plan IS NOT NULL) AS runs,
    collect_set(concat_ws(' ', info.plan.total, info.plan.batch, info.plan.started)) AS jobs)"""


@dataclass(frozen=True, slots=True)
class Part:
    """The runs of one campaign in one job. The first fields are those of the plan in run.json."""

    batch: str
    campaigns: Sequence[Sequence[str]]  # the name and the seeds of each
    shard: int
    shards: int
    campaign: int
    planned_us: int
    day: str
    seeds: Sequence[int] | None  # None if it has all
    last_us: int
    max_seconds: float | None = None
    fail_fast: bool = False
    failed: bool = False
    given: bool = True
    altered: bool = False
    commit: str | None = None
    pipeline: str | None = None
    job_url: str | None = None


@dataclass(frozen=True, slots=True)
class Command:
    """A batch of the latest night, with only the last job of each shard."""

    parts: Sequence[Part]
    planned: Sequence[tuple[str, Sequence[int]]]  # the name and the seeds of each campaign
    campaigns: frozenset[str]  # those for which it counts


@dataclass(frozen=True, slots=True)
class _Gap:
    """The runs of one campaign and shard that are absent."""

    campaign: str
    shard: int
    runs: int
    seeds: Iterator[int]
    lost: bool  # the shard has no run at all
    stopped: str
    intended: bool


def may_lack_runs(planned: Sequence[Row]) -> bool:
    """Returns False if each job has all runs of its batch, which spares a report the query of `part_rows`."""
    totals = (job.partition(" ")[0] for job in {job for plan in planned for job in plan["jobs"]})
    return sum(int(plan["runs"]) for plan in planned) < sum(int(total) for total in totals if total.isdecimal())


def part_rows(facts: DataFrame) -> DataFrame:
    """Returns the fields of `Part`."""
    plan = ", ".join(f"plan.{name}" for name in ("batch", "campaigns", "shard", "shards", "campaign", "max_seconds"))
    valid = f"""plan.batch IS NOT NULL AND planned_us IS NOT NULL AND plan.shard BETWEEN 1 AND plan.shards
        AND plan.shards <= {_MAX_SHARDS} AND plan.campaign BETWEEN 0 AND size(plan.campaigns) - 1"""
    return (
        facts.where(valid)
        .groupBy("plan", "planned_us", "commit", "pipeline")
        .agg(
            F.expr(
                """struct(min(day) AS day, if(size(collect_set(seed)) >= plan.runs, NULL, collect_set(seed)) AS seeds,
                max(greatest(started_us, ended_us)) AS last_us, max(failed) AS failed, max(given) AS given,
                max(altered) AS altered, max(job_url) AS job_url) AS of"""
            )
        )
        .selectExpr(
            *plan.split(", "), "plan.fail_fast <=> true AS fail_fast", "planned_us", "commit", "pipeline", "of.*"
        )
    )


def missing_runs(
    parts: Iterable[Part],
) -> tuple[tuple[Missing, ...], tuple[Missing, ...], Counter[tuple[str, str | None]]]:
    """Returns the report's missing runs, its skipped runs, and the number of missing runs of each day and commit."""
    missing: list[Missing] = []
    skipped: list[Missing] = []
    nightly: Counter[tuple[str, str | None]] = Counter()
    for batch in sorted(_all_batches(parts), key=lambda batch: (-batch[0].planned_us, batch[0].batch)):
        first = batch[0]
        campaigns = _planned(first)
        if not campaigns:
            continue
        gaps = list(_gaps(batch, campaigns))
        nightly[first.day, first.commit] += sum(gap.runs for gap in gaps if not gap.intended and not first.altered)
        for found, intended in ((missing, False), (skipped, True)):
            if any(part.given for part in batch) and (its := [gap for gap in gaps if gap.intended == intended]):
                found.append(_missing(batch, sum(len(seeds) for _, seeds in campaigns), its))
    return tuple(missing), tuple(skipped), nightly


def latest_commands(parts: Sequence[Part], pipeline: str | None) -> Iterator[Command]:
    """Yields the commands of `pipeline`. Without one, yields the newest command that planned each campaign."""
    batches = _all_batches(part for part in parts if pipeline in (None, part.pipeline))
    newer = set[str]()
    for batch in sorted(batches, key=lambda batch: (-max(part.planned_us for part in batch), batch[0].batch)):
        planned = _planned(batch[0])
        campaigns = frozenset(name for name, _ in planned) - newer
        if not campaigns:
            continue
        last_job_us = {part.shard: part.planned_us for part in batch}
        yield Command([part for part in batch if part.planned_us == last_job_us[part.shard]], planned, campaigns)
        if pipeline is None:
            newer |= campaigns


def lacking_runs(command: Command) -> tuple[Missing | None, Counter[str]]:
    """Returns the absent runs, except those that an option cut from a campaign that ran, and their number by campaign."""
    ran = {command.planned[part.campaign][0] for part in command.parts}
    gaps = []
    by_campaign = Counter[str]()
    for gap in _gaps(command.parts, command.planned):
        is_cut = gap.stopped and gap.campaign in ran
        if gap.campaign in command.campaigns and not is_cut:
            gaps.append(gap)
            by_campaign[gap.campaign] += gap.runs
    total = sum(len(seeds) for _, seeds in command.planned)
    return (_missing(command.parts, total, gaps) if gaps else None), by_campaign


def _planned(part: Part) -> list[tuple[str, Sequence[int]]]:
    try:
        return [(str(name), parse_seeds(seeds)) for name, seeds in part.campaigns]
    except ValueError, TypeError:  # an edited run.json
        return []


def _all_batches(parts: Iterable[Part]) -> Iterator[list[Part]]:
    for its in grouped(parts, lambda part: (part.batch, part.commit)).values():
        yield from _batches(its)


def _batches(parts: Sequence[Part]) -> list[list[Part]]:
    clusters: list[list[Part]] = []
    for pipeline, its in grouped(sorted(parts, key=lambda part: part.planned_us), lambda part: part.pipeline).items():
        clusters.append(its[:1])
        for part in its[1:]:
            if pipeline is None and part.planned_us - clusters[-1][0].planned_us > BATCH_US:
                clusters.append([])
            clusters[-1].append(part)
    batches: list[list[Part]] = []
    for cluster in sorted(clusters, key=lambda batch: batch[0].planned_us):
        if batches and _completes(batches[-1], cluster):
            batches[-1] += cluster
        else:
            batches.append(cluster)
    return batches


def _completes(batch: Sequence[Part], later: Sequence[Part]) -> bool:
    related = not (batch[0].pipeline and later[0].pipeline) or later[0].planned_us - batch[0].planned_us <= BATCH_US
    return related and {part.shard for part in batch}.isdisjoint(part.shard for part in later)


def _gaps(batch: Sequence[Part], campaigns: Sequence[tuple[str, Sequence[int]]]) -> Iterator[_Gap]:
    sizes = [len(seeds) for _, seeds in campaigns]
    shards = grouped(batch, lambda part: part.shard)
    for shard in range(1, batch[0].shards + 1):
        parts = shards.get(shard, [])
        stopped, intended = _why_stopped(parts, open_ended=max(sizes) >= OPEN_ENDED)
        for number, positions in enumerate(shares(sizes, shard, batch[0].shards)):
            (name, seeds) = campaigns[number]
            own = [part.seeds for part in parts if part.campaign == number]
            present = {seed for its in own for seed in its or ()}
            if None not in own and (runs := len(positions) - len(present)) > 0:
                yield _Gap(name, shard, runs, _absent(seeds, positions, present), not parts, stopped, intended)


def _absent(seeds: Sequence[int], positions: range, present: set[int]) -> Iterator[int]:
    return (seed for position in positions if (seed := seeds[position]) not in present)


def _why_stopped(parts: Sequence[Part], *, open_ended: bool) -> tuple[str, bool]:
    """Returns the option that stopped a shard's last job, if any, and whether the job was meant to stop so."""
    job = [part for part in parts if part.planned_us == parts[-1].planned_us]
    if any(part.fail_fast and part.failed for part in job):
        return "--fail-fast or pytest's -x", True
    for part in job:  # the job checks its clock a moment after a run has ended
        if part.max_seconds is not None and (part.last_us - part.planned_us) / 1e6 > part.max_seconds - 1:
            return f"--max-seconds {part.max_seconds:g}", open_ended
    return "", False


def _missing(batch: Sequence[Part], planned: int, gaps: Sequence[_Gap]) -> Missing:
    share = max(1, _MAX_SEARCHED // len(gaps))
    runs = sum(gap.runs for gap in gaps)
    searched = [(gap, list(islice(gap.seeds, share))) for gap in gaps]
    campaigns = grouped(searched, lambda gap: gap[0].campaign)
    return Missing(
        commit=batch[0].commit,
        day=batch[0].day,
        planned=planned,
        runs=runs,
        campaigns=tuple(campaigns),
        seeds=_listed(searched),
        shards=tuple(sorted({gap.shard for gap in gaps if gap.lost})),
        shard_count=batch[0].shards,
        stopped=tuple(sorted({gap.stopped for gap in gaps if gap.stopped})),
        job_url=web_url(batch[-1].job_url),
        campaign_seeds=tuple(map(_listed, campaigns.values())),
    )


def _listed(searched: Sequence[tuple[_Gap, Sequence[int]]]) -> str:
    """Formats the seeds of gaps, each of which comes with its first absent seeds."""
    spans = format_seeds(sorted({seed for _, seeds in searched for seed in seeds})).split(",")
    cut = len(spans) > MAX_LISTED or any(gap.runs > len(seeds) for gap, seeds in searched)
    return ", ".join(spans[:MAX_LISTED]) + (" and more" if cut else "")
