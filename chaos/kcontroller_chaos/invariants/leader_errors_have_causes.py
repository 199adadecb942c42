"""A broker fails a request about records only for the reason that the error code names.

A storage error needs a disk fault on that node.
"""

from kcontroller_chaos.audit.leader.report import ERRORS
from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._leaders import LeaderInvariant


class LeaderErrorsHaveCauses(LeaderInvariant):
    name = ERRORS
    kind = SAFETY
    needs_records = True
    expected = "each error for a request about records has the cause that its code names"
    source = "kafka.server.ReplicaManager; org.apache.kafka.common.protocol.Errors"
