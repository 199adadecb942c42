"""The history of a report's failures. It divides the runs into lineages, within which a failure is followed."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import PurePath

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.configurations import by_configuration
from kcontroller_reports.aggregates.history.groups import Group, is_shared_name
from kcontroller_reports.aggregates.history.lineage import Lineage
from kcontroller_reports.aggregates.history.revisions import Revisions
from kcontroller_reports.aggregates.history.spellings import with_canonical_lines
from kcontroller_reports.aggregates.history.values import GroupedHistory

MAX_GONE = 50
Owners = Mapping[tuple[str, str | None], str]
"""For the campaign name and file that a run records, the `campaign` of the history that its violations belong to."""


def history_by_site(groups: Sequence[Group], revisions: Revisions) -> GroupedHistory:
    """A failure is a verdict, a cause and a `bug_key` in one configuration.

    A violation without a site also belongs to one campaign, and a limit fails in every run that missed it.
    """
    lineages = [*_of_all_campaigns(groups, revisions), *_of_each_campaign(groups, revisions)]
    origins = [origin for lineage in lineages for origin in lineage.origins()]
    gone = [failure for lineage in lineages for failure in lineage.gone()]
    unfixed = [failure for lineage in lineages for failure in lineage.open()]
    origins.sort(key=lambda origin: (origin.setup, origin.verdict, origin.cause_key, origin.site, origin.line))
    gone.sort(key=lambda old: (old.state, old.setup, old.campaign, old.cause_key, old.site, old.line))
    unfixed.sort(key=lambda failure: failure.origin.identity)
    return GroupedHistory(tuple(origins), tuple(gone[:MAX_GONE]), tuple(unfixed))


def owners_of(groups: Sequence[Group], revisions: Revisions) -> Owners:
    labels = _labels([_renamed(group, revisions) for group in groups])
    recorded = {(group.campaign, group.campaign_file) for group in groups}
    return {(name, file): labels[revisions.last_name(name, file), file] for name, file in recorded}


def _of_all_campaigns(groups: Sequence[Group], revisions: Revisions) -> Iterator[Lineage]:
    """Follows the failures that have a site, or are no violation."""
    # A renamed copy leaves its old name to another file, so no retirement of that name would end its failures.
    named = [group if revisions.is_retired(group.campaign) else _renamed(group, revisions) for group in groups]
    for name, its in sorted(by_configuration(with_canonical_lines(named)).items()):
        if runs := _with_causes(its, lambda group: None if _has_owner(group) else group.cause_key):
            yield Lineage(name, runs, revisions)


def _of_each_campaign(groups: Sequence[Group], revisions: Revisions) -> Iterator[Lineage]:
    """Follows the violations without a site. Each limit has its own lineage, because a run can miss several."""
    limits = sorted({limit for group in groups for limit in group.missed_limits})
    causes = [partial(_unless_limit, limits), *(partial(_if_missed, limit) for limit in limits)]
    renamed = [_renamed(group, revisions) for group in groups]
    labels = _labels(renamed)
    for name, alike in sorted(by_configuration(renamed).items()):
        by_campaign = grouped(alike, lambda group: labels[group.campaign, group.campaign_file])
        for campaign, its in sorted(by_campaign.items()):
            for cause_of in causes:
                if runs := _with_causes(its, cause_of):
                    yield Lineage(name, runs, revisions, campaign)


def _with_causes(groups: Sequence[Group], cause_of: Callable[[Group], str | None]) -> list[Group]:
    """Returns the groups with these causes, or nothing if none has a cause."""
    if all(cause_of(group) is None for group in groups):
        return []
    return [replace(group, cause_key=cause_of(group)) for group in groups]


def _renamed(group: Group, revisions: Revisions) -> Group:
    name = revisions.last_name(group.campaign, group.campaign_file)
    return group if name == group.campaign else replace(group, campaign=name)


def _has_owner(group: Group) -> bool:
    return group.verdict == Outcome.VIOLATED and not group.failure.bug


def _labels(groups: Sequence[Group]) -> Owners:
    """Returns a label for each campaign name and file. It has the file only if different files share the name."""
    shared_names = {name for name, its in grouped(groups, lambda group: group.campaign).items() if is_shared_name(its)}
    pairs = {(group.campaign, group.campaign_file) for group in groups}
    return {(name, file): f"{name} ({PurePath(file or '')})" if name in shared_names else name for name, file in pairs}


def _unless_limit(limits: Sequence[str], group: Group) -> str | None:
    return group.cause_key if _has_owner(group) and group.cause_key not in limits else None


def _if_missed(limit: str, group: Group) -> str | None:
    return limit if limit in (group.cause_key, *group.missed_limits) else None
