"""The histories of a report's failures, which differ in what counts as one failure.

People read `history_by_campaign`, or `history_by_site` if that is the same. summary.json has `history_by_site`, and the
`released_` ones in the keys that earlier releases defined.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import PurePath

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.configurations import by_configuration
from kcontroller_reports.aggregates.groups import Group, grouped
from kcontroller_reports.aggregates.history_types import (
    BEFORE_OWNER,
    CampaignHistory,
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


def history_by_campaign(groups: Sequence[Group], revisions: Revisions) -> CampaignHistory | None:
    """Like `history_by_site`, but each campaign has its own history of the violations that name no site.

    A limit fails in every run that missed it. Returns None if there is no such violation.
    """
    limits = sorted({limit for group in groups for limit in group.missed_limits})
    if not limits and not any(map(_has_owner, groups)):
        return None
    renamed = [replace(group, campaign=revisions.last_name(group.campaign)) for group in groups]
    owners = _owners(renamed)
    shared = by_configuration(with_canonical_lines(groups))
    owned = {
        f"{name}{BEFORE_OWNER}{owner}": its
        for name, runs in by_configuration(renamed).items()
        for owner, its in grouped(runs, lambda group: owners[group.campaign, group.campaign_file]).items()
    }

    def lineages(runs: Mapping[str, Sequence[Group]], cause_of: Callable[[Group], str | None]) -> list[Lineage]:
        by_name = {name: [replace(group, cause_key=cause_of(group)) for group in its] for name, its in runs.items()}
        return _lineages(by_name, revisions, by_site=True)

    found = lineages(shared, lambda group: None if _has_owner(group) else group.cause_key)
    found += lineages(
        owned, lambda group: group.cause_key if _has_owner(group) and group.cause_key not in limits else None
    )
    for limit in limits:
        found += lineages(owned, partial(_if_missed, limit))
    history = _with_open(found)
    by_recorded_name = {
        (group.campaign, group.campaign_file): owners[revisions.last_name(group.campaign), group.campaign_file]
        for group in groups
    }
    return CampaignHistory(history.origins, history.gone, history.open, by_recorded_name)


def _has_owner(group: Group) -> bool:
    return group.verdict == Outcome.VIOLATED and not group.failure.bug


def _owners(groups: Sequence[Group]) -> dict[tuple[str, str | None], str]:
    """Returns a label for each campaign name and file. It has the file only if different files share the name."""
    shared_names = set()
    for (name, _), its in grouped(groups, lambda group: (group.campaign, group.revision)).items():
        files = {group.campaign_file for group in its}
        texts = {group.campaign_sha256 for group in its}
        if len(files) > 1 and len(texts) > 1:
            shared_names.add(name)
    pairs = {(group.campaign, group.campaign_file) for group in groups}
    return {(name, file): f"{name} ({PurePath(file or '')})" if name in shared_names else name for name, file in pairs}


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
