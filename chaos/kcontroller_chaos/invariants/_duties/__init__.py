"""The duties of a cluster: when each kind of work is due, and which nodes it needs.

Each function in `DUTIES` yields the work that remained undone for a while. Any write to a partition counts as progress,
so work on a partition is due for one `PartitionPeriod` at most.

The duties and their extra times are under Due work in docs/invariants.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from kcontroller_chaos.analysis.liveness.violations import WRONG_WRITES
from kcontroller_chaos.invariants._duties import clients, elections, replicas, requests
from kcontroller_chaos.invariants._duties.facts import REASSIGNMENTS, Due, Facts

_UNLED = ("all-led-after-healing", *WRONG_WRITES)
_UNINFORMED = ("replicas-hosted-after-healing", "metadata-agrees-after-healing")

DUTIES: Mapping[Callable[[Facts], Iterator[Due]], tuple[str, ...]] = {
    replicas.first_leaders: _UNLED,
    replicas.isr_expansions: (*_UNINFORMED, "roles-in-time", "metadata-in-time", *WRONG_WRITES),
    replicas.failed_log_dirs: WRONG_WRITES,
    replicas.controlled_shutdowns: WRONG_WRITES,
    requests.request_znodes: (),
    requests.reassignments: (REASSIGNMENTS, *WRONG_WRITES),
    requests.accepted_reassignments: (REASSIGNMENTS,),
    elections.preferred_elections: ("preferred-elections-end", *WRONG_WRITES),
    elections.rebalances: WRONG_WRITES,
    elections.unclean_elections: _UNLED,
    clients.client_operations: _UNINFORMED,
    clients.isr_shrinks: _UNINFORMED,
}
"""Each duty, and the invariants from whose violation on the same partition a missed deadline can follow."""
