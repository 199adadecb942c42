"""Each appended batch continues the log, and comes from the present leader epoch.

A leader appends with its own epoch. A follower appends only what its present leader has just sent, fetches from the end of
its log, and stops fetching when its role ends.
"""

from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._audited import AuditedInvariant


class AppendsAreValid(AuditedInvariant):
    name = "appends-are-valid"
    kind = SAFETY
    expected = "a replica appends and fetches only in its present role, at the end of its log"
    source = "KIP-101, KIP-320"
    needs_records = True
