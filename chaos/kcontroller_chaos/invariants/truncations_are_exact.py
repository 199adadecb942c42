"""A broker removes records only with a cause, and removes no more and no less than it must.

A follower truncates exactly the records that its present leader lacks. Recovery cuts off only an incomplete batch. A log is
deleted for a StopReplica or a new topic id.
"""

from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._audited import AuditedInvariant


class TruncationsAreExact(AuditedInvariant):
    name = "truncations-are-exact"
    kind = SAFETY
    expected = "a broker removes exactly the records that are torn, deleted or missing on its leader"
    source = "KIP-101, KIP-279, KIP-516"
    needs_records = True
