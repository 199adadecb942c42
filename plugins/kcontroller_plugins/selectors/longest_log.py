"""`longest-log`: an example selector that loses fewer records in an unclean election."""

from __future__ import annotations

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, LogEnd, PartitionView

_UNKNOWN = LogEnd(last_epoch=-1, end_offset=0)


class LongestLogSelector:
    """Like `offline`, but an unclean election takes the live replica with the highest last epoch, then end offset.

    The epoch comes first because a longer log of an older epoch ends in records that a later leader has replaced. A
    replica that did not respond ranks as an empty one. Ties go to the first assigned replica. KIP-966 uses this order.
    """

    name = "longest-log"
    reasons = ("offline",)
    needs_log_ends = "unclean"

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        brokers = partition.brokers
        live = [r for r in partition.assignment.replicas if brokers.live(r)]
        if in_sync := [r for r in live if r in partition.isr]:
            return LeaderChoice(in_sync[0], tuple(filter(brokers.live, partition.isr)))
        if partition.unclean_allowed and live:
            leader = max(live, key=lambda replica: partition.log_ends.get(replica, _UNKNOWN))
            return LeaderChoice(leader, (leader,))
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [LongestLogSelector]
