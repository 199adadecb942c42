"""Finds what makes the latest night among the given runs incomplete, which gives `report` the status 4.

docs/3-reference/reports.md (Exit status) has the rules.
"""

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal, get_args

from pyspark.sql import DataFrame

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.plugin_calls import untested_strategy
from kcontroller_chaos.evaluation.usage import OF_ALL_CAMPAIGNS, Kind, Usage, Use, uses_of
from kcontroller_reports.aggregates.figures import aggregate
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.facts import run_facts
from kcontroller_reports.aggregates.history.missing import Command, Part, lacking_runs, latest_commands, part_rows
from kcontroller_reports.aggregates.history.values import Missing
from kcontroller_reports.columns import VERDICT, outcome_of
from pytest_kcontroller.utils.wording import pluralize


@dataclass(frozen=True, slots=True)
class Shortfall:
    """One reason for the status 4."""

    kind: Literal["missing", "unfinished", "unused", "plugin"]
    text: str = ""  # empty for `missing`
    files: tuple[str, ...] = ()  # the campaigns that named what is unused
    missing: Missing | None = None
    batch: str = ""  # the id of the command that lacks runs
    lacking: tuple[tuple[str, int], ...] = ()  # each campaign that lacks runs, and how many


@dataclass(frozen=True, slots=True)
class Alike:
    """The runs of one job and campaign that ended alike, and used the same plugins and limits."""

    batch: str | None  # None unless `campaign run` or pytest planned them
    planned_us: int | None
    shard: int | None
    pipeline: str | None
    campaign: str
    file: str
    unfinished: bool
    passed: bool
    usage: str | None  # JSON with `campaign.named`, and the parts of verdicts.json that the rule of usage reads
    runs: int
    seeds: Sequence[int]
    last_us: int


_NAMED = "flatten(info.campaign.named.entries.names)"
_CHECKS = f"""transform(filter(result.invariants, i -> array_contains({_NAMED}, i.name)), i -> named_struct(
    'name', i.name, 'verdict', i.verdict, 'seen', if(i.verdict = '{Outcome.NEVER_EXERCISED}', coalesce(i.seen, ''), '')))"""
# Counts become 0 or 1, so that the runs form few groups.
_CALLS = """transform(result.plugin_calls, p -> named_struct(
    'kind', p.kind, 'name', p.name, 'reason', p.reason, 'options', p.options, 'calls', if(p.calls > 0, 1, 0),
    'differed', if(p.differed = 0, 0, 1), 'rejected', if(p.calls > 0 AND p.rejected = p.calls, 1, 0),
    'placed_by_default', if(p.placed_by_default > 0, 1, 0)))"""
_USAGE = f"""to_json(named_struct(
    'named', info.campaign.named, 'invariants', coalesce({_CHECKS}, array()), 'plugin_calls', coalesce({_CALLS}, array())),
    map('ignoreNullFields', 'false'))"""
_HAS_NAMED = f"""info.campaign.named.seeds IS NOT NULL AND forall(info.campaign.named.entries,
    e -> e.kind IN {get_args(Kind)} AND get(e.names, 0) IS NOT NULL)"""
_KEYS = {
    "batch": "info.plan.batch",
    "planned_us": "unix_micros(try_to_timestamp(info.plan.started))",
    "shard": "info.plan.shard",
    "pipeline": "info.pipeline",
    "campaign": "campaign",
    "file": "coalesce(info.campaign.file, campaign)",
    "unfinished": f"{outcome_of(VERDICT)} = 'unfinished'",
    "passed": f"{VERDICT} = 'held' OR {VERDICT} = 'violated' AND result.unexpected <=> 'held'",
    "usage": f"if(info.plan IS NOT NULL AND NOT info.plan.by_pytest <=> true AND {_HAS_NAMED}, {_USAGE}, NULL)",
}


def find_shortfalls(given: DataFrame) -> list[Shortfall]:
    """`given` are run rows without duplicates."""
    keys = (f"{value} AS {name}" for name, value in _KEYS.items())
    runs = given.selectExpr(*keys, "seed", "unix_micros(try_to_timestamp(info.started)) AS started_us")
    rows = aggregate(
        runs.where("started_us IS NOT NULL").groupBy(*_KEYS),
        runs="count(*)",
        seeds="collect_set(if(usage IS NULL, NULL, seed))",
        last_us="max(started_us)",
    )
    groups = [Alike(**row.asDict()) for row in rows.collect()]
    has_plans = any(group.batch for group in groups)
    parts = part_rows(run_facts(given, given)).collect() if has_plans else []
    return shortfalls(groups, [Part(**row.asDict()) for row in parts])


def shortfalls(groups: Sequence[Alike], parts: Sequence[Part]) -> list[Shortfall]:
    """Judges the last CI pipeline, or else each campaign's newest command."""
    if not groups:
        return []
    pipeline = max(groups, key=lambda group: (group.last_us, group.pipeline or "")).pipeline
    if pipeline:
        groups = [group for group in groups if group.pipeline == pipeline]
    by_job = grouped(groups, lambda group: (group.batch, group.planned_us, group.shard))
    found = []
    current = _without_plan(groups, is_one_night=bool(pipeline))
    usage = Usage()
    excused = set[str]()
    for command in latest_commands(parts, pipeline):
        jobs = dict.fromkeys((part.batch, part.planned_us, part.shard) for part in command.parts)
        runs = [group for job in jobs for group in by_job.get(job, ())]
        runs.sort(key=lambda group: (group.campaign, group.file, group.usage or ""))
        own = [group for group in runs if group.campaign in command.campaigns]
        current += own
        missing = list(_missing(command))
        found += missing
        if missing or not all(group.passed for group in runs):  # the absent or failed runs might have used it
            excused.update(group.file for group in own)
        else:
            found += _untested_strategy(runs)
        for group in runs:
            usage.add(_uses(group, is_current=group.campaign in command.campaigns))
    found += _unfinished(current)
    for unused in usage.failures():
        if excused.isdisjoint(unused.files):
            found.append(Shortfall("unused", unused.message, unused.files))
    return found


def _without_plan(groups: Sequence[Alike], *, is_one_night: bool) -> list[Alike]:
    """Returns the night's runs of hunts and replays. They record no command, so only a campaign's last one is known."""
    if not is_one_night:
        by_campaign = grouped(groups, lambda group: group.campaign).values()
        groups = [max(its, key=lambda group: (group.last_us, group.unfinished)) for its in by_campaign]
    return [group for group in groups if group.batch is None]


def _missing(command: Command) -> Iterator[Shortfall]:
    missing, by_campaign = lacking_runs(command)
    if missing:
        yield Shortfall("missing", missing=missing, batch=command.parts[0].batch, lacking=tuple(by_campaign.items()))


def _unfinished(groups: Sequence[Alike]) -> Iterator[Shortfall]:
    by_campaign = grouped((group for group in groups if group.unfinished), lambda group: group.campaign)
    for campaign in sorted(by_campaign):
        runs = sum(group.runs for group in by_campaign[campaign])
        yield Shortfall("unfinished", f"{pluralize(runs, 'run')} of {campaign} did not finish")


def _uses(group: Alike, *, is_current: bool) -> Iterator[Use]:
    """If a later command ran the campaign again, only its calls count: they served the command's other campaigns too."""
    if group.usage is None or not group.passed:
        return
    facts = json.loads(group.usage)
    for seed in group.seeds:
        for use in uses_of(group.file, seed, facts["named"], facts):
            if is_current or (use["is_used"] and use["kind"] in OF_ALL_CAMPAIGNS):
                yield use


def _untested_strategy(groups: Sequence[Alike]) -> Iterator[Shortfall]:
    calls = (entry for group in groups if group.usage for entry in json.loads(group.usage)["plugin_calls"])
    if problem := untested_strategy(calls):
        yield Shortfall("unused", problem, tuple(dict.fromkeys(group.file for group in groups)))
