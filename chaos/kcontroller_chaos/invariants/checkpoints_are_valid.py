"""Checkpoints are complete and on time, and have each replica's high watermark.

That value starts at the last checkpoint, follows the leader's, and never exceeds the log end. A checkpoint is rewritten as
soon as records that it covers are removed.
"""

from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._audited import AuditedInvariant


class CheckpointsAreValid(AuditedInvariant):
    name = "checkpoints-are-valid"
    kind = SAFETY
    expected = "checkpoints are complete, on time, and have each replica's high watermark"
    source = "kafka.server.ReplicaManager (checkpointHighWatermarks)"
    needs_records = True
