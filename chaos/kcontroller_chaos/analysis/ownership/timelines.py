"""One timeline for each lock: who owned it, who claimed it, and who led, that is, did both.

In this queue, sessions time out after 4 s:

    time   event                       owner   claim   leader
     1 s   nodes 0, 1 and 2 queue      0
     2 s   node 0 prints `leads`       0       0       0
     3 s   node 0 is killed            0
     7 s   its session expires         1
     8 s   node 1 is paused for 1 s    1
    10 s   node 1 prints `leads`       1       1       1

Node 0 has an `Ownership` and a `Term` from 1 s to 7 s, and a `Claim` and a `Lead` from 2 s to 3 s. Its `Departure` at
3 s begins a `Vacancy`, which ends at 10 s. Node 1 has its `Turn` from 7 s, so its pause is an `Interruption`, and 6 s
count against `failover_within`. A pause of node 2 would excuse nothing.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from itertools import islice, pairwise
from typing import NamedTuple

from kcontroller_chaos.analysis.health.programs import able, session_timeout_us, unpaused
from kcontroller_chaos.analysis.intervals import FOREVER, Stretches, end_us, seconds
from kcontroller_chaos.analysis.ownership.leadership_claims import Claim, claims, reporters
from kcontroller_chaos.analysis.ownership.owners import Ownership, ownerships
from kcontroller_chaos.analysis.ownership.sessions import left_sessions
from kcontroller_chaos.analysis.ownership.znodes import DELETED, WIPED, Pattern, lifetimes
from kcontroller_chaos.analysis.tolerances import BACKOFF_FACTOR, CLOCK_SLACK_US, REACTION_US, TAKEOVER_FACTOR
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.history.read import History


class Lead(NamedTuple):
    """The longest period in which an owner can have claimed the lock too. `to_us` is FOREVER if it never ends."""

    owned: Ownership
    from_us: int
    to_us: int


@dataclass(eq=False)
class Timeline:
    """The ownerships and the claims of one znode or lock, each by start."""

    history: History
    lock: str
    owners: list[Ownership] = field(default_factory=list)
    claims: list[Claim] = field(default_factory=list)
    reporters: set[int] = field(default_factory=set)
    """The nodes that printed `leads` or `follows` for it."""
    _able: dict[int, Stretches] = field(default_factory=dict)

    @cached_property
    def shared(self) -> bool:
        """Whether it ever had several owners at once, as a read lock or a semaphore can."""
        return any(owned.coexists(other) for owned, other in pairwise(self.owners))

    @cached_property
    def owners_of(self) -> Mapping[int | None, list[Ownership]]:
        """The ownerships of each node. The key None has those of the sessions that belong to no known node."""
        by_node: dict[int | None, list[Ownership]] = {}
        for owned in self.owners:
            by_node.setdefault(owned.node, []).append(owned)
        return by_node

    @cached_property
    def claims_of(self) -> Mapping[int, list[Claim]]:
        return {node: [claim for claim in self.claims if claim.node == node] for node in sorted(self.reporters)}

    @cached_property
    def leads(self) -> list[Lead]:
        """The periods of leadership, in the order of the ownerships.

        If the program prints no claims, every owner leads.
        """
        return [lead for owned in self.owners for lead in self.leads_in(owned)]

    def leads_in(self, owned: Ownership) -> list[Lead]:
        until_us = FOREVER if owned.to_us is None else owned.to_us
        if not self.reporters or owned.node is None:
            return [Lead(owned, owned.from_us, until_us)]

        own = self.claims_of.get(owned.node, [])
        first = bisect_left(own, owned.from_us, key=lambda claim: claim.to_us or FOREVER)
        leads = []
        for claim in islice(own, first, None):
            if claim.earliest_us > until_us:
                break
            leads.append(Lead(owned, max(owned.from_us, claim.earliest_us), min(until_us, claim.to_us or FOREVER)))
        return leads

    def latest(self, node: int, t_us: int) -> Ownership | None:
        """Returns the last ownership that the node can have begun by this time."""
        own = self.owners_of.get(node, [])
        index = bisect_right(own, t_us + CLOCK_SLACK_US, key=lambda owned: owned.from_us)
        if self.shared:
            for owned in reversed(own[:index]):
                if owned.covers(t_us):
                    return owned
        return own[index - 1] if index else None

    def left_us(self, owned: Ownership) -> int | None:
        """Returns when the owner's node left that session by queuing again in a new one, or None."""
        return self._left_sessions.get(owned.session)

    @cached_property
    def _left_sessions(self) -> Mapping[str, int]:
        nodes = nodes_of_sessions(self.history)
        candidates = [znode for znode in lifetimes(self.history) if znode.ephemeral and znode.lock == self.lock]
        result: dict[str, int] = {}
        for node in self.owners_of:
            own = [znode for znode in candidates if nodes.get(znode.session) == node]
            if node is not None and len(own) > 1:
                result |= left_sessions(self.history, own, self.able(node))
        return result

    def could_know(self, node: int, t_us: int) -> bool:
        """Whether the node could know by this time that it does not own the lock.

        A former owner needs time to react and, unless it has released the lock or left its session, to reconnect.
        """
        if any(owned.covers(t_us) or owned.covers(t_us + CLOCK_SLACK_US) for owned in self.owners_of.get(None, ())):
            return False  # that session may be the node's
        if (owned := self.latest(node, t_us)) is None:
            return True
        if owned.to_us is None or t_us <= owned.to_us:
            return False
        if self._knows_from_leaving(owned, t_us):
            return True

        healthy = self.able(node)
        needed_us = REACTION_US
        released = owned.end == DELETED and owned.ended_by == node
        if not released:
            timeout_us = session_timeout_us(self.history, node)
            since_us = max(owned.from_us, owned.to_us - timeout_us)
            cut_off_us = unpaused(self.history, node).free_us(since_us, t_us) - healthy.free_us(since_us, t_us)
            needed_us += timeout_us + BACKOFF_FACTOR * cut_off_us
        return healthy.free_us(owned.to_us, t_us) > needed_us

    def _knows_from_leaving(self, owned: Ownership, t_us: int) -> bool:
        """Whether the node has had the time to react since it both lost this ownership and left its session."""
        left_us = self.left_us(owned)
        if left_us is None or owned.node is None or owned.to_us is None:
            return False
        healthy = self.able(owned.node)
        if any(left_us < block.start_us <= owned.to_us for block in healthy.blocks):
            return False  # the node may have used both sessions until this later fault
        return healthy.free_us(max(left_us, owned.to_us), t_us) > REACTION_US

    def claims_knowingly(self, claim: Claim, from_us: int, to_us: int) -> bool:
        """Whether the claimant could know, at some time in this part of its claim, that it did not own the lock.

        The recipes do not watch their own znode, so an owner need not notice that another client or a wipe removed it,
        until it leaves its session.
        """
        # The claimant has had the most time to learn of a loss just before it owns the lock again, and at the end.
        before_regains_us = (owned.from_us - CLOCK_SLACK_US - 1 for owned in self.owners_of.get(claim.node, ()))
        times_us = [t_us for t_us in before_regains_us if from_us < t_us < to_us]
        for t_us in (*times_us, to_us):
            owned = self.latest(claim.node, t_us)
            if owned and (owned.end == WIPED or owned.removed_by_another):
                knows = self._knows_from_leaving(owned, t_us)
            else:
                knows = self.could_know(claim.node, t_us)
            if knows:
                return True
        return False

    def able(self, node: int) -> Stretches:
        if node not in self._able:
            self._able[node] = able(self.history, node)
        return self._able[node]

    @cached_property
    def takeover_us(self) -> int:
        """How long it may take to own and claim the lock: a reaction, and twice the longest that an owner took."""
        longest_us = 0
        for owned in self.owners:
            if leads := self.leads_in(owned):
                longest_us = max(longest_us, leads[0].from_us - owned.from_us)
        return REACTION_US + TAKEOVER_FACTOR * longest_us

    def silent_owners(self) -> Iterator[tuple[int, str]]:
        """Describes the nodes that had the time to claim a lock that others claim, and never printed a line about it."""
        if not self.claims:
            return
        for owned in self.owners:
            if owned.node is None or owned.node in self.reporters:
                continue
            until_us = min(owned.to_us or end_us(self.history), self.left_us(owned) or FOREVER)
            if self.able(owned.node).free_us(owned.from_us, until_us) > self.takeover_us:
                doubt = (
                    f"node {owned.node} owned {self.lock} from {seconds(owned.from_us)}, but never printed `leads` or "
                    "`follows` for it, so its claims cannot be checked; print `follows` at the start, and flush each line"
                )
                yield owned.node, doubt


@lru_cache(maxsize=1)  # the invariants of a run mostly read the same path
def timelines(history: History, pattern: Pattern) -> Mapping[str, Timeline]:
    """Returns the timeline of each matching znode or lock that was owned, or that a program printed a line about."""
    result = {lock: Timeline(history, lock, reporters=nodes) for lock, nodes in reporters(history, pattern).items()}
    for owned in ownerships(history, pattern):
        result.setdefault(owned.lock, Timeline(history, owned.lock)).owners.append(owned)
    for claim in claims(history, pattern):
        result[claim.lock].claims.append(claim)
    return result
