"""A broker accepts each controller request whose epochs are current, rejects the others, and reports what it accepted.

Checks the controller epoch, broker epoch and leader epoch of every LeaderAndIsr, StopReplica and UpdateMetadata on `sim`.
Metadata and DescribeCluster must return what the broker was last sent. After an UpdateMetadata request without a
response, they are not checked until a later controller has sent that broker all partitions.
"""

from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._audited import AuditedInvariant


class BrokersFollowController(AuditedInvariant):
    name = "brokers-follow-controller"
    kind = SAFETY
    expected = "a broker rejects exactly the stale controller requests, and its metadata is what it was last sent"
    source = "KIP-380, KIP-570, kafka.server.ReplicaManager, kafka.server.metadata.ZkMetadataCache"
