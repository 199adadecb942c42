"""Which revisions descend from which, and which one was tested last (docs/4-internals/trends.md, Branches and ancestry).

A set of revisions is a bit mask, so that the ancestors of thousands of commits fit in memory.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache

from kcontroller_chaos.runner.provenance import ABBREVIATED


@dataclass(frozen=True, slots=True)
class Tested:
    """What the runs of one revision record about its place in git."""

    is_commit: bool
    by_time: bool  # a run has no `ancestors` key
    ancestors: tuple[str, ...]  # abbreviated; empty if unknown
    branches: frozenset[str]
    tested_us: int  # when it was last tested as the tip of a branch, or else first tested
    was_tip: bool  # certainly, at `tested_us`; a commit's first CI pipeline may have been delayed


class Ancestry:
    """`names` has each revision after its ancestors, and otherwise keeps the order of `tested`, which is by time.

    A revision's *line* is itself and its ancestors, including those that are only presumed.
    """

    def __init__(self, tested: Mapping[str, Tested]) -> None:
        self._tested = tested
        short = {name[:ABBREVIATED]: name for name in tested}
        listed = {
            name: [short[ancestor] for ancestor in revision.ancestors if ancestor in short]
            for name, revision in tested.items()
        }
        self.names = _ancestors_first(listed)
        self.places = {name: place for place, name in enumerate(self.names)}
        self._lines: dict[str, int] = {}
        self._proven: dict[str, int] = {}
        self._days = 0
        self._latest_by_time: list[str] = []
        self._latest: dict[str | None, str] = {}  # commit, by branch
        for name in self.names:
            self._add(name, listed[name])
        self.tip = cache(self._tip)

    def _add(self, name: str, listed: list[str]) -> None:
        revision = self._tested[name]
        bit = 1 << self.places[name]
        if not revision.is_commit:
            self._days |= bit
            self._lines[name] = self._proven[name] = 2 * bit - 1
            return
        parents = [parent for parent in listed if parent in self._lines] + self._latest_by_time * revision.by_time
        presumed = [] if revision.by_time else self._presumed_parents(revision, is_linked=bool(parents))
        if revision.ancestors and not parents:  # it continues a history that is ordered by time
            parents = [parent for parent in presumed if self._tested[parent].by_time]
        line = bit | self._days
        proven = bit | (self._days if revision.by_time or revision.ancestors else 0)
        for parent in parents:
            line |= self._lines[parent]
            proven |= self._proven[parent]
        for parent in presumed:
            line |= self._lines[parent]
        self._lines[name] = line
        self._proven[name] = line if proven == line else proven
        self._latest |= dict.fromkeys(revision.branches or [None], name)
        if revision.by_time:
            self._latest_by_time = [name]

    def _presumed_parents(self, revision: Tested, *, is_linked: bool) -> list[str]:
        """Returns the latest commit of its branch, unless a common ancestor shows that git would have listed that.

        For a commit that lists no tested ancestor, an unknown branch may be its own.
        """
        branches = revision.branches if is_linked else {*(revision.branches or self._latest), None}
        latest = (self._latest[branch] for branch in branches if branch in self._latest)
        ancestors = set(revision.ancestors)
        return [name for name in latest if ancestors.isdisjoint(self._tested[name].ancestors)]

    def follows(self, name: str, earlier: str) -> bool:
        """Whether `earlier` is in the line of `name`."""
        return bool(self._lines[name] >> self.places[earlier] & 1)

    def proven(self, name: str) -> int:
        """The line of `name` without presumed ancestors."""
        return self._proven[name]

    def count_between(self, start: str, end: str) -> int | None:
        """Returns the number of commits in `start..end`, or None if the recorded ancestors do not show it."""
        ancestors = self._tested[end].ancestors
        older = self._tested[start].ancestors
        short = start[:ABBREVIATED]
        if short not in ancestors:
            return None
        if ancestors[-1] not in (short, *older):  # a shallow clone cut one of the lists
            return None
        return len(set(ancestors) - set(older))  # `start` counts in place of `end`

    def last_tested(self, names: Iterable[str]) -> str:
        """Returns the last tested commit among `names`, or the last day if none is a commit."""
        ordered = sorted(names, key=self.places.__getitem__)
        commits = [name for name in ordered if self._tested[name].is_commit]
        return self._advance(max(commits, key=self._recency), commits) if commits else ordered[-1]

    def _tip(self, name: str, branch: str | None = None) -> str:
        """Returns the last tested descendant of a revision, or the revision itself. `branch` excludes other branches."""
        commits = [commit for commit in self.names if self._tested[commit].is_commit]
        if branch:
            commits = [commit for commit in commits if branch in self._tested[commit].branches]
        return self._advance(name, commits)

    def _recency(self, name: str) -> tuple[int, int]:
        return self._tested[name].tested_us, self.places[name]

    def _advance(self, name: str, commits: list[str]) -> str:
        """Moves to descendants, except to those that a reset has dropped."""
        for commit in sorted(commits, key=self._recency, reverse=True):
            dropped = self._tested[name].was_tip and self._recency(commit) < self._recency(name)
            if not dropped and self.follows(commit, name):
                name = commit
        return name

    def mask(self, names: Iterable[str]) -> int:
        return sum(1 << self.places[name] for name in names)

    def chain(self, tip: str, among: int, preferred: int = 0) -> list[str]:
        """Returns revisions of `among` in the line of `tip`, each an ancestor of the next, and any later days.

        At a merge it takes a side that ends in a `preferred` revision, or else the latest side.
        """
        chain = []
        left = among & (self._lines[tip] | self._days)
        while sides := left:
            while sides and not preferred >> (sides.bit_length() - 1) & 1:
                sides &= ~self._lines[self.names[sides.bit_length() - 1]]
            place = (sides or left).bit_length() - 1
            chain.append(self.names[place])
            left &= self._lines[chain[-1]] ^ 1 << place
        return chain[::-1]


def _ancestors_first(listed: Mapping[str, list[str]]) -> list[str]:
    """A topological order that changes the given one as little as possible. It tolerates cycles from edited runs."""
    order: list[str] = []
    seen: set[str] = set()
    given = {name: place for place, name in enumerate(listed)}
    stack = [(name, False) for name in reversed(given)]
    while stack:
        name, visited = stack.pop()
        if visited:
            order.append(name)
        elif name not in seen:
            seen.add(name)
            waiting = sorted(set(listed[name]) - seen, key=given.__getitem__, reverse=True)
            stack += [(name, True), *((ancestor, False) for ancestor in waiting)]
    return order
