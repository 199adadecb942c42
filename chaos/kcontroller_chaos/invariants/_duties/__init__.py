"""The duties of a cluster: when each kind of work is due, and which nodes it needs.

Each function in `DUTIES` yields the work that became due. Any write to a partition counts as progress,
so work on a partition is due for one `PartitionPeriod` at most.

Every duty needs a healthy controller. docs/4-internals/deadlines.md (Due work) lists what is never due.
"""

from collections.abc import Callable, Iterator, Sequence

from kcontroller_chaos.invariants._duties import clients, elections, preference, replicas, requests
from kcontroller_chaos.invariants._duties.facts import Due, Facts

DUTIES: Sequence[Callable[[Facts], Iterator[Due]]] = (
    replicas.first_leaders,
    replicas.isr_expansions,
    replicas.removed_replicas,
    replicas.failed_log_dirs,
    replicas.controlled_shutdowns,
    requests.request_znodes,
    requests.reassignments,
    requests.accepted_reassignments,
    elections.preferred_elections,
    elections.rebalances,
    elections.unclean_elections,
    preference.selected_leaders,
    clients.client_operations,
    clients.isr_shrinks,
)
