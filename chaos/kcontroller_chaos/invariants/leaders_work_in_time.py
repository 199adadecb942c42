"""A healthy leader responds to a waiting Produce or Fetch as soon as it can.

Within a bound, it also requests and retries due ISR changes, and notifies followers that do not fetch.
"""

from kcontroller_chaos.audit.leader.report import IN_TIME
from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.invariants._leaders import LeaderInvariant


class LeadersWorkInTime(LeaderInvariant):
    name = IN_TIME
    kind = LIVENESS
    needs_records = True
    timed = True
    expected = "a healthy leader completes waiting requests, changes its ISR and notifies silent followers in time"
    source = "kafka.server.DelayedProduce, DelayedFetch, DefaultAlterPartitionManager"
