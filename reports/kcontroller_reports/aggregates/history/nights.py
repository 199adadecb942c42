"""Counts the runs of each night."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.groups import Group, last_url
from kcontroller_reports.aggregates.history.values import (
    Night,
)

MAX_NIGHTS = 30


def nights_of(groups: Iterable[Group], missing: Mapping[tuple[str, str | None], int]) -> tuple[Night, ...]:
    """`missing` has the number of missing runs by day and commit."""
    nights = grouped((group for group in groups if not group.altered), lambda group: (group.day, group.commit))
    latest = sorted(
        nights.values(), key=lambda its: (its[0].day, min(group.first_us for group in its), its[0].revision)
    )
    return tuple(_night(its, missing) for its in latest[-MAX_NIGHTS:]) if len(latest) > 1 else ()


def _outcome(group: Group) -> str:
    if group.verdict == Outcome.UNKNOWN and group.cause_key is None:
        return "unfinished"
    return "known" if group.known and group.verdict == Outcome.VIOLATED else group.verdict


def _night(groups: Sequence[Group], missing: Mapping[tuple[str, str | None], int]) -> Night:
    counts: Counter[str] = Counter()
    day = groups[0].day
    commit = groups[0].commit
    for group in groups:
        counts[_outcome(group)] += group.runs * group.counted
    return Night(
        day=day,
        commit=commit,
        held=counts[Outcome.HELD],
        known=counts["known"],
        violated=counts[Outcome.VIOLATED],
        inconclusive=counts[Outcome.UNKNOWN] + counts[Outcome.ENVIRONMENT],
        unfinished=counts["unfinished"],
        missing=missing.get((day, commit), 0),
        reported=any(group.given for group in groups),
        commit_url=last_url(groups, lambda group: group.commit_url),
        job_url=last_url(groups, lambda group: group.job_url),
        branch=max(groups, key=lambda group: (group.branch is not None, group.first_us)).branch,
    )
