"""Which ephemeral znodes outside a lock may decide who leads next.

They are the first of a queue, a lock that passes from leader to leader, or the member with the lowest name.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.ownership.znodes import Lifetime, lifetimes, parent_of
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.history.read import History


class Place(NamedTuple):
    """A period in which a session may be first in line."""

    node: int
    session: str
    from_us: int
    to_us: int


@dataclass(frozen=True, kw_only=True)
class Handover:
    """The period from the release of `lock` by `leader` until `successor` has it, or the vacancy ends."""

    history: History
    lock: str
    leader: int | None
    elected_us: int
    successor: int | None
    from_us: int
    to_us: int

    def first_places(self) -> Iterator[Place]:
        for line in self._lines():
            waiting = [znode for znode in line if _left_us(znode) > self.from_us and not self._was_overtaken(znode)]
            for position, znode in enumerate(waiting):
                joined_us = max(znode.from_us, self.from_us)
                ahead = (other for other in waiting[:position] if other.from_us <= joined_us)
                from_us = max([joined_us, *map(_left_us, ahead)])
                to_us = min(_left_us(znode), self.to_us)
                if from_us < to_us:
                    yield Place(self._nodes[znode.session], znode.session, from_us, to_us)

    @cached_property
    def _nodes(self) -> Mapping[str, int]:
        return nodes_of_sessions(self.history)

    def _lines(self) -> Iterator[list[Lifetime]]:
        """Yields the znodes of each possible line, in its order."""
        locks = defaultdict[str, list[Lifetime]](list)
        directories = defaultdict[str, list[Lifetime]](list)
        for znode in lifetimes(self.history):
            if not znode.ephemeral or znode.session not in self._nodes:
                continue
            if znode.lock != self.lock and znode.from_us <= self.to_us:
                locks[znode.lock].append(znode)
                if znode.sequence is None:
                    directories[parent_of(znode.path)].append(znode)

        for queue in filter(self._has_both_leaders, locks.values()):
            throughout = self._present_since(queue, self.elected_us)
            if self.leader not in throughout or throughout[0] == self.leader:
                yield queue
        for members in filter(self._has_both_leaders, directories.values()):
            members.sort(key=_natural_name)
            yield members
            if self._present_since(members, self.from_us)[-1:] == [self.leader]:
                yield members[::-1]  # the highest name may lead

    def _has_both_leaders(self, line: Sequence[Lifetime]) -> bool:
        return {self.leader, self.successor} - {None} <= {self._nodes[znode.session] for znode in line}

    def _present_since(self, line: Sequence[Lifetime], t_us: int) -> list[int]:
        """Returns the nodes that were in the line from `t_us` until the release."""
        present = (znode for znode in line if znode.from_us <= t_us and _left_us(znode) >= self.from_us)
        return [self._nodes[znode.session] for znode in present]

    def _was_overtaken(self, znode: Lifetime) -> bool:
        return self.successor not in (None, self._nodes[znode.session]) and _left_us(znode) > self.to_us


def _left_us(znode: Lifetime) -> int:
    return znode.to_us or FOREVER


def _natural_name(znode: Lifetime) -> str:
    """Pads numbers, so that `m9` sorts before `m10`."""
    return re.sub(r"\d+", lambda number: number[0].zfill(20), znode.path)
