"""Finds a later owner of a lock that claims a lower epoch than an earlier owner.

ZooKeeper's log orders the owners, not the times of their claims: a paused leader may print its old epoch very late. A
claim belongs to the latest ownership that its node had begun when the line was printed.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kcontroller_chaos.analysis.ownership.leadership_claims import Claim
from kcontroller_chaos.analysis.ownership.owners import Ownership
from kcontroller_chaos.analysis.ownership.timelines import Timeline
from kcontroller_chaos.analysis.tolerances import CLAIM_SKEW_US


class _Placed(NamedTuple):
    """A claim, and the zxids that began the first and the last ownership that it can belong to."""

    first: int
    last: int
    epoch: int
    claim: Claim


def falling_epoch(timeline: Timeline, wipes: Sequence[int]) -> tuple[Claim, Claim] | None:
    """Returns the claims of an earlier and a later owner of one lock. `wipes` are zxids, at which epochs may restart."""
    placed: list[_Placed] = []
    for node, claims in timeline.claims_of.items():
        placed += _place(claims, timeline.owners_of.get(node, []))

    # A new owner may repeat its old claim before it claims its new epoch, so its highest epoch counts.
    final_epochs: dict[int, int] = {}
    for claim in placed:
        final_epochs[claim.last] = max(claim.epoch, final_epochs.get(claim.last, claim.epoch))

    # For each era between two wipes: the highest claim of the owners that certainly precede `later`.
    highest: dict[int, _Placed] = {}
    waiting = sorted(placed, key=lambda claim: claim.last, reverse=True)
    for later in sorted(placed, key=lambda claim: claim.first):
        while waiting and waiting[-1].last < later.first:
            earlier = waiting.pop()
            era = bisect_left(wipes, earlier.first)
            highest[era] = max(highest.get(era, earlier), earlier, key=lambda claim: claim.epoch)
        top = highest.get(bisect_left(wipes, later.last))
        if top is not None and final_epochs[later.last] < top.epoch:
            return top.claim, later.claim
    return None


def _place(claimed: Sequence[Claim], owned: Sequence[Ownership]) -> Iterator[_Placed]:
    """Places the claims of one node among its ownerships."""
    starts_us = [ownership.from_us for ownership in owned]
    first = -1
    for claim in claimed:
        if claim.epoch is None:
            continue
        last = bisect_right(starts_us, claim.from_us + CLAIM_SKEW_US) - 1
        if last < 0:
            continue
        earliest = bisect_right(starts_us, claim.earliest_us - CLAIM_SKEW_US) - 1
        # Where the times leave a choice, a new claim belongs to a new ownership.
        first = min(last, max(first + 1, earliest))
        yield _Placed(owned[first].from_zxid, owned[last].from_zxid, claim.epoch, claim)

        if claim.repeated_us is not None:
            again = bisect_right(starts_us, claim.repeated_us) - 1
            if again > last:
                yield _Placed(owned[again].from_zxid, owned[again].from_zxid, claim.epoch, claim)
