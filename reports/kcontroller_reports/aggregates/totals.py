"""Counts runs by setup, outcome and environment."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from pyspark.sql import DataFrame

from kcontroller_reports.aggregates.campaigns import Part, PartCount, campaign_rows
from kcontroller_reports.aggregates.drills import DRILL_FIGURES, DrillFigures
from kcontroller_reports.aggregates.figures import aggregate
from kcontroller_reports.aggregates.history.missing import PLANNED, may_lack_runs
from kcontroller_reports.aggregates.programs import HAS_PROGRAM_FIGURES
from kcontroller_reports.aggregates.summary import DIFFERENCES, FACTS, Seeds, Setup, Summary
from kcontroller_reports.columns import SETTINGS, outcome_of
from kcontroller_reports.schemas import PARTS

COUNTS = tuple(f"{part}_{suffix}" for part in PARTS for suffix in ("count", "of"))
_START = "if(started RLIKE '^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}', started, NULL)"
_Facts = dict[str, str | None]


@dataclass(frozen=True, slots=True)
class Tally:
    """The sums over runs with the same setup, outcome, facts and campaign file."""

    setup: str
    outcome: str
    facts: _Facts
    runs: int
    known: int
    overloaded: int
    noted: int
    duration_us: int
    first_started: str | None
    last_started: str | None
    counts: dict[str, int | None]
    with_records: int = 0
    with_plugins: int = 0
    with_service: int = 0
    key: str = ""
    file: str | None = None
    sha256: str | None = None
    batches: Sequence[str] = ()
    drill: Mapping[str, Any] | None = None  # the fields of DrillFigures


def count_runs(rows: DataFrame) -> Summary:
    """Returns a summary with only the totals, in one query. `rows` include duplicates, whose `messages` count too."""
    keys = {
        "setup": "setup",
        "outcome": f"if(copy_of IS NULL, {outcome_of('verdict')}, NULL)",
        "facts": f"struct({', '.join(FACTS)})",
        "file": "campaign_file",
        "sha256": "campaign_sha256",
    }
    sums = {
        "runs": "count(*)",
        "known": "count_if(known IS NOT NULL AND verdict = 'violated')",
        "overloaded": "count_if(overloaded > 0)",
        "noted": "count(notes)",
        "duration_us": "coalesce(sum(duration_us), 0)",
        "first_started": f"min({_START})",
        "last_started": f"max({_START})",
        "counts": f"struct({', '.join(f'sum({name}) AS {name}' for name in COUNTS)})",
        "with_plugins": "count_if(size(result.plugin_calls) > 0)",
        "with_records": "count(result.records.acknowledged)",
        "with_service": f"count_if({HAS_PROGRAM_FIGURES})",
        "key": "max(setup_key)",
        "batches": "collect_set(info.plan.batch)",
        "drill": DRILL_FIGURES,
    }
    groups = rows.selectExpr("* EXCEPT (setup)", *(f"{value} AS {name}" for name, value in keys.items())).groupBy(*keys)
    (total,) = (
        aggregate(
            groups,
            **sums,
            seeds="collect_set(seed)",
            remarks="sum(size(messages))",
            planned=PLANNED,
            branches="collect_set(branch)",
        )
        .selectExpr(
            f"collect_list(if(outcome IS NULL, NULL, struct({', '.join([*keys, *sums])}))) AS tallies",
            "sort_array(array_distinct(flatten(collect_list(if(outcome IS NULL, NULL, seeds))))) AS seeds",
            "coalesce(sum(remarks), 0) AS remarks",
            "collect_list(planned) AS planned",
            "sort_array(array_distinct(flatten(collect_list(branches)))) AS branches",
        )
        .selectExpr(
            "tallies",
            "remarks",
            "planned",
            "branches",
            "size(seeds)",
            "array_min(seeds)",
            "array_max(seeds)",
            "slice(seeds, 1, 6)",
        )
        .collect()
    )
    tallies, remarks, planned, branches, count, lowest, highest, first = total
    seeds = Seeds(count, lowest, highest, tuple(first))
    summary = totals([Tally(**row.asDict(recursive=True)) for row in tallies], seeds, remarks)
    return replace(summary, may_lack_runs=may_lack_runs(planned), branches=tuple(branches))


def totals(tallies: Sequence[Tally], seeds: Seeds, remark_count: int = 0) -> Summary:
    facts = {name: Counter[str]() for name in FACTS}
    for tally in tallies:
        for name, value in tally.facts.items():
            if value is not None:
                facts[name][value] += tally.runs
    starts = sorted(start for tally in tallies for start in (tally.first_started, tally.last_started) if start)
    setups = _setups(tallies)
    labels = {setup.name: setup.label for setup in setups}
    return Summary(
        setups=setups,
        campaigns=campaign_rows([_part_count(tally, labels[tally.setup]) for tally in tallies]),
        facts={name: dict(sorted(values.items())) for name, values in facts.items()},
        seeds=seeds,
        started=(*starts[:1], *starts[-1:]),
        duration_us=sum(tally.duration_us for tally in tallies),
        known=sum(tally.known for tally in tallies),
        overloaded=sum(tally.overloaded for tally in tallies),
        noted_count=sum(tally.noted for tally in tallies),
        remark_count=remark_count,
        runs_with_plugins=sum(tally.with_plugins for tally in tallies),
        runs_with_records=sum(tally.with_records for tally in tallies),
        runs_with_service=sum(tally.with_service for tally in tallies),
    )


def _part_count(tally: Tally, label: str) -> PartCount:
    return PartCount(
        part=Part(tally.setup, tally.facts["campaign"] or "", tally.file or ""),
        sha256=tally.sha256,
        commit=tally.facts["commit"],
        setup_key=tally.key,
        label=label,
        outcome=tally.outcome,
        runs=tally.runs,
        known=tally.known,
        batches=tally.batches,
        drill=DrillFigures(**tally.drill) if tally.drill else None,
    )


def _setups(tallies: Sequence[Tally]) -> tuple[Setup, ...]:
    """Orders unmodified code before mutants, then the newest commit first. A commit's age is that of its first run."""
    groups = _grouped(sorted(tallies, key=lambda tally: tally.facts["commit"] or ""), lambda tally: tally.setup)
    differ = _differences([group[0].facts for group in groups.values()])
    first_run = {
        commit: min((tally.first_started for tally in group if tally.first_started), default="")
        for commit, group in _grouped(tallies, lambda tally: tally.facts["commit"] or "").items()
    }
    setups = [_setup(groups[name], differ) for name in sorted(groups)]
    setups.sort(
        key=lambda setup: (not setup.altered, first_run[setup.commit or ""]), reverse=True
    )  # the sort is stable
    return tuple(setups)


def _grouped(tallies: Iterable[Tally], key: Callable[[Tally], str]) -> dict[str, list[Tally]]:
    groups: dict[str, list[Tally]] = {}
    for tally in tallies:
        groups.setdefault(key(tally), []).append(tally)
    return groups


def _setup(group: Sequence[Tally], differ: Sequence[str]) -> Setup:
    facts = group[0].facts
    by_outcome = _grouped(group, lambda tally: tally.outcome)
    return Setup(
        name=group[0].setup,
        label=_label(facts, differ),
        altered=bool(facts["mutant"] or facts["noop_fault"]),
        outcomes={outcome: sum(tally.runs for tally in by_outcome[outcome]) for outcome in sorted(by_outcome)},
        counts={name: sum(tally.counts.get(name) or 0 for tally in group) for name in COUNTS},
        commit=facts["commit"],
        plugins=facts["plugins"],
        last_started=max((tally.last_started for tally in group if tally.last_started), default=None),
        key=max(tally.key for tally in group),
    )


def _differences(setups: Sequence[_Facts]) -> list[str]:
    """Returns the settings that distinguish the setups: none if there is only one."""

    def distinct(*names: str) -> int:
        return len({tuple(facts[name] for name in names) for facts in setups})

    differ = [name for name in DIFFERENCES if distinct(name) > 1]
    if distinct("backend", "zookeeper") == distinct("backend"):
        differ = [name for name in differ if name != "zookeeper"]  # the backend implies the ZooKeeper version
    commits = {facts["commit"] for facts in setups if facts["commit"]}
    if len(commits) < 2 and len({_label(facts, differ[:-1]) for facts in setups}) == len(setups):
        differ = [name for name in differ if name != "commit"]  # a single known commit distinguishes nothing
    return differ


def _label(facts: _Facts, differ: Sequence[str]) -> str:
    if not differ:
        return ""
    words = [
        f"commit {value[:10]}" if name == "commit" else f"{SETTINGS[name][0]}{value}"
        for name in dict.fromkeys(("backend", *differ))
        if (value := facts[name])
    ]
    return " · ".join(words) or "unknown setup"
