"""The histories of a report's failures, which differ in what counts as one failure.

People read `history_by_site`, or `history_with_limits` if that differs. The `released_` ones only fill the keys of
summary.json that earlier releases defined.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from kcontroller_reports.aggregates.configurations import by_configuration
from kcontroller_reports.aggregates.groups import Group, grouped
from kcontroller_reports.aggregates.history_types import (
    Gone,
    GroupedHistory,
    Origin,
)
from kcontroller_reports.aggregates.lineage import Lineage
from kcontroller_reports.aggregates.revisions import Revisions
from kcontroller_reports.aggregates.spellings import with_canonical_lines

MAX_GONE = 50


def history_by_site(groups: Sequence[Group], revisions: Revisions) -> GroupedHistory:
    """A failure is a verdict, a cause and a `bug_key` in one configuration."""
    return _with_open(_lineages(by_configuration(with_canonical_lines(groups)), revisions, by_site=True))


def history_with_limits(groups: Sequence[Group], revisions: Revisions) -> GroupedHistory | None:
    """Like `history_by_site`, but a limit fails in every run that missed it. Returns None if that is the same."""
    if all(limit == group.cause_key for group in groups for limit in group.missed_limits):
        return None
    configurations = by_configuration(with_canonical_lines(groups))
    limits = sorted({limit for group in groups for limit in group.missed_limits})

    def lineages(cause_of: Callable[[Group], str | None]) -> list[Lineage]:
        by_name = {
            name: [replace(group, cause_key=cause_of(group)) for group in its] for name, its in configurations.items()
        }
        return _lineages(by_name, revisions, by_site=True)

    found = lineages(lambda group: None if group.cause_key in limits else group.cause_key)
    for limit in limits:
        found += lineages(partial(_if_missed, limit))
    return _with_open(found)


def _if_missed(limit: str, group: Group) -> str | None:
    return limit if limit in (group.cause_key, *group.missed_limits) else None


def released_history_by_setup(
    groups: Sequence[Group], revisions: Revisions
) -> tuple[tuple[Origin, ...], tuple[Gone, ...]]:
    """Returns `history.origins` and `history.gone`. A failure is a verdict and a cause with one `base_setup`."""
    by_setup = grouped(_without_sites(groups), lambda group: group.base_setup)
    return _history(_lineages(by_setup, revisions), until_fixed=False)


def released_history_by_key(groups: Sequence[Group], revisions: Revisions) -> GroupedHistory:
    """Returns `history.by_setup_key`. A failure is a verdict and a cause with one `setup_key`."""
    by_key = grouped(_without_sites(groups), lambda group: group.setup_key)
    return _with_open(_lineages(by_key, revisions))


def _without_sites(groups: Sequence[Group]) -> list[Group]:
    return [replace(group, sites=()) if any(group.sites) else group for group in groups]


def _with_open(lineages: Sequence[Lineage]) -> GroupedHistory:
    unfixed = [failure for lineage in lineages for failure in lineage.open()]
    unfixed.sort(key=lambda failure: failure.origin.identity)
    return GroupedHistory(*_history(lineages, until_fixed=True), tuple(unfixed))


def _lineages(by_setup: Mapping[str, Sequence[Group]], revisions: Revisions, *, by_site: bool = False) -> list[Lineage]:
    """Returns the setups that ever had a failure."""
    failed = (name for name, its in by_setup.items() if any(group.cause_key is not None for group in its))
    return [Lineage(name, by_setup[name], revisions, by_site=by_site) for name in sorted(failed)]


def _history(lineages: Sequence[Lineage], *, until_fixed: bool) -> tuple[tuple[Origin, ...], tuple[Gone, ...]]:
    origins = [origin for lineage in lineages for origin in lineage.origins()]
    gone = [failure for lineage in lineages for failure in lineage.gone(until_fixed=until_fixed)]
    origins.sort(key=lambda origin: (origin.setup, origin.verdict, origin.cause_key, origin.site, origin.line))
    gone.sort(key=lambda failure: (failure.state, failure.setup, failure.cause_key, failure.site, failure.line))
    return tuple(origins), tuple(gone[:MAX_GONE])
