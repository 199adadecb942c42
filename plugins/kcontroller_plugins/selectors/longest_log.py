"""`longest-log`: an example selector that loses fewer records in an unclean election."""

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import LogEnd, PartitionView

_UNKNOWN = LogEnd(last_epoch=-1, end_offset=0)


class LongestLogSelector(RankingSelector):
    """Like `offline`, but an unclean election takes the live replica with the highest last epoch, then end offset.

    The epoch comes first because a longer log of an older epoch ends in records that a later leader has replaced. A
    replica that did not respond ranks as an empty one. Ties go to the first assigned replica. KIP-966 uses this order.
    """

    name = "longest-log"
    reasons = ("offline",)
    needs_log_ends = "unclean"

    def rank(self, partition: PartitionView, broker: int) -> tuple[int, int]:
        end = _UNKNOWN if broker in partition.isr else partition.log_ends.get(broker, _UNKNOWN)
        return -end.last_epoch, -end.end_offset


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [LongestLogSelector]
