"""Orders the tested revisions, and finds the campaigns and setups that no longer run."""

import sys
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

from kcontroller_chaos.runner.provenance import compare_url
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.ancestry import Ancestry, Tested
from kcontroller_reports.aggregates.history.groups import Group, is_shared_name, last_url
from kcontroller_reports.aggregates.history.values import (
    Absence,
    CommitRange,
    Revision,
)

RETIRED_AFTER_US = 35 * 86_400 * 10**6


class Revisions:
    """The revisions of all runs, their ancestry, and the `last` tested one of the report's runs, if it has any.

    `ancestors` has pairs of a commit and that key of run.json. `planned` has pairs of a campaign and the start
    of a job that planned it.
    """

    def __init__(
        self,
        groups: Sequence[Group],
        ancestors: Iterable[Sequence[str | None]],
        planned: Iterable[tuple[str, int]] = (),
    ) -> None:
        runs = grouped(groups, lambda group: group.revision)
        recorded = grouped(ancestors, lambda pair: pair[0])
        self.by_name = {
            name: Revision(
                its[0].commit, min(group.day for group in its), last_url(its, lambda group: group.commit_url)
            )
            for name, its in runs.items()
        }
        self.ancestry = Ancestry(
            {name: _tested(runs[name], [pair[1] for pair in recorded.get(name, ())]) for name in _by_time(runs)}
        )
        given = {group.revision for group in groups if group.given}
        self.last = self.ancestry.last_tested(given) if given else ""
        on_branch = (group for group in runs.get(self.last, ()) if group.given and group.branch)
        latest = max(on_branch, key=lambda group: group.first_us, default=None)
        self.branch = latest.branch if latest else None
        commits = (name for name in self.ancestry.names if name in given and self.by_name[name].commit)
        self.commits = tuple(sorted(commits, key=self.leads_to_last))
        self._campaigns = grouped(
            (group for group in groups if self.leads_to_last(group.revision)), lambda group: group.campaign
        )
        self._planned = grouped(planned, lambda pair: pair[0])
        self._now_us = max(
            (group.first_us for group in groups if group.revision == self.last and group.given), default=0
        )
        self._retired: dict[str, bool] = {}
        self._last_names: dict[tuple[str, str | None], str] = {}
        self._shared_names = {name for name, its in self._campaigns.items() if is_shared_name(its)}

    def leads_to_last(self, name: str) -> bool:
        """Whether a revision is in the history of the last tested one. A day is in every history."""
        return not self.by_name[name].commit or not self.last or self.ancestry.follows(self.last, name)

    def tip(self, name: str, *, same_branch: bool = False) -> str:
        """Returns the descendant up to which the history of a revision is followed."""
        if not self.leads_to_last(name):
            return self.ancestry.tip(name)
        return self.ancestry.tip(self.last, self.branch if same_branch else None)

    def between(self, start: Revision | Absence | None, end: Revision | Absence) -> CommitRange | None:
        """Returns the range between two revisions, if both are commits."""
        if start is None or not start.commit or not end.commit:
            return None
        count = self.ancestry.count_between(start.commit, end.commit)
        return CommitRange(start.commit, end.commit, count, compare_url(end.url, start.commit, end.commit))

    def has_left_setup(self, groups: Sequence[Group]) -> bool:
        """Whether the campaign of `groups` has run only with other setups for unusually long."""
        latest_us = max(group.first_us for group in self._campaigns[groups[0].campaign])
        return _is_long_pause({group.first_us for group in groups}, latest_us)

    def is_retired(self, campaign: str) -> bool:
        """Whether a campaign no longer runs: its file runs under a new name, or it has paused for unusually long."""
        if campaign not in self._retired:
            its = self._campaigns.get(campaign, ())
            is_renamed = all(self.last_name(campaign, group.campaign_file) != campaign for group in its)
            self._retired[campaign] = bool(its) and (is_renamed or self._is_overdue(its))
        return self._retired[campaign]

    def last_name(self, campaign: str, file: str | None) -> str:
        """Returns the name that the campaign of a file has after all renames within that file."""
        if (campaign, file) not in self._last_names:
            named = self._campaigns.get(campaign, ())
            renamed = self._rename([group for group in named if group.campaign_file == file])
            if renamed is None and campaign not in self._shared_names:  # the file may have moved before the rename
                renamed = self._rename(named)
            self._last_names[campaign, file] = campaign if renamed is None else self.last_name(*renamed)
        return self._last_names[campaign, file]

    def _rename(self, groups: Sequence[Group]) -> tuple[str, str] | None:
        """Returns a campaign that has the last file of these runs and ran only after them, and that file."""
        places = self.ancestry.places
        last = max(groups, key=lambda group: (places[group.revision], group.first_us), default=None)
        if last is None or last.campaign_file is None:
            return None

        def is_later(group: Group) -> bool:
            return group.revision != last.revision and self.ancestry.follows(group.revision, last.revision)

        for name, its in self._campaigns.items():
            if any(group.campaign_file == last.campaign_file for group in its) and all(map(is_later, its)):
                return name, last.campaign_file
        return None

    def _is_overdue(self, groups: Sequence[Group]) -> bool:
        planned = {us for _, us in self._planned.get(groups[0].campaign, ())}
        return _is_long_pause({group.first_us for group in groups} | planned, self._now_us)


def _is_long_pause(times_us: set[int], now_us: int) -> bool:
    longest = max((later - earlier for earlier, later in pairwise(sorted(times_us))), default=0)
    return now_us - max(times_us) > max(RETIRED_AFTER_US, 2 * longest)


def _by_time(runs: Mapping[str, Sequence[Group]]) -> list[str]:
    """Returns the revisions, oldest first. A commit is at least as old as the first run of a later commit."""
    first = {name: min(group.first_us for group in its) for name, its in runs.items()}
    committed = {
        name: max(group.committed or "" for group in its) if its[0].commit else "" for name, its in runs.items()
    }
    since = dict(first)
    dated = sorted(filter(committed.get, runs), key=lambda name: (committed[name], first[name]))
    for later, name in zip(dated[::-1], dated[-2::-1], strict=False):
        since[name] = min(since[name], since[later])
    return sorted(runs, key=lambda name: (since[name], committed[name], first[name], name))


def _tested(groups: Sequence[Group], recorded: Sequence[str | None]) -> Tested:
    """A retry of a CI pipeline tests the commit that was the branch's tip when the pipeline first ran."""
    on_branch = grouped((group for group in groups if group.branch), lambda group: group.pipeline)
    times = [
        min(group.first_us for group in its) if pipeline else max(group.last_job_us for group in its)
        for pipeline, its in on_branch.items()
    ]
    return Tested(
        is_commit=groups[0].commit is not None,
        by_time=not recorded or None in recorded,
        ancestors=tuple(dict.fromkeys(map(sys.intern, " ".join(filter(None, recorded)).split()))),
        branches=frozenset(group.branch for group in groups if group.branch),
        tested_us=max(times, default=min(group.first_us for group in groups)),
        was_tip=None in on_branch or len(on_branch) > 1,
    )
