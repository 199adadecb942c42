"""Each response about records agrees with the broker's log, role, ISR and topic config at that moment.

That covers Produce, Fetch, ListOffsets, OffsetForLeaderEpoch and the high watermark.
"""

from kcontroller_chaos.audit.leader.report import RESPONSES
from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._leaders import LeaderInvariant


class LeaderResponsesValid(LeaderInvariant):
    name = RESPONSES
    kind = SAFETY
    needs_records = True
    expected = "each response about records agrees with the broker's log, role, ISR and topic config"
    source = "kafka.cluster.Partition; KIP-74, KIP-98, KIP-207, KIP-279, KIP-320, KIP-497, KIP-966"
