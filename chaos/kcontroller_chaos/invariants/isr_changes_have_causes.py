"""A leader requests the removal of a follower only after `replica.lag.time.max.ms` of lag.

It requests an addition only for a live follower that has reached the high watermark and the start of the leader epoch.
"""

from kcontroller_chaos.audit.leader.report import ISR
from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._leaders import LeaderInvariant


class IsrChangesHaveCauses(LeaderInvariant):
    name = ISR
    kind = SAFETY
    expected = "a leader removes only lagging followers from the ISR, and adds only those that have caught up"
    source = "kafka.cluster.Partition (maybeShrinkIsr, maybeExpandIsr); KIP-497, KAFKA-7128"
