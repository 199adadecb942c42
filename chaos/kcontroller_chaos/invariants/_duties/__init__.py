"""The duties of a cluster: when each kind of work is due, and which nodes it needs (docs/progress.md).

Each function in `DUTIES` yields the work that remained undone for a while. Any write to a partition counts as progress,
so work on a partition is due for one `PartitionPeriod` at most.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from kcontroller_chaos.invariants._duties import clients, elections, replicas, requests
from kcontroller_chaos.invariants._duties.facts import Due, Facts

DUTIES: tuple[Callable[[Facts], Iterator[Due]], ...] = (
    replicas.first_leaders,
    replicas.isr_expansions,
    replicas.failed_log_dirs,
    replicas.controlled_shutdowns,
    requests.request_znodes,
    requests.reassignments,
    requests.accepted_reassignments,
    elections.preferred_elections,
    elections.rebalances,
    elections.unclean_elections,
    clients.client_operations,
    clients.isr_shrinks,
)
