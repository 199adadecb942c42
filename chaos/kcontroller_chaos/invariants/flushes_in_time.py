"""Each replica flushes its log as `flush.messages` and `flush.ms` require, and at a clean shutdown.

A changed config applies from the first append after the broker could read it. A pause extends `flush.ms`.
"""

from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._audited import AuditedInvariant


class FlushesInTime(AuditedInvariant):
    name = "flushes-in-time"
    kind = SAFETY
    expected = "a log is flushed as its topic's config requires"
    source = "kafka.log.UnifiedLog (append, flush)"
    needs_records = True
