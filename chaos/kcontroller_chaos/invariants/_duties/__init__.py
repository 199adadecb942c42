"""The duties of a cluster: when each kind of work is due, and which nodes it needs.

Each function in `DUTIES` yields the work that remained undone for a while. Any write to a partition counts as progress,
so work on a partition is due for one `PartitionPeriod` at most.

Each piece of work needs a healthy controller. It gets the bound, plus any extra time, within one healthy stretch. The
witness of `due-work-is-done` names the `duty`.

- `first_leaders`: a new or added partition gets a leader. Also needs one eligible replica.
- `isr_expansions`: a follower rejoins the ISR. Also needs leader and follower, and their links. Extra time: 1 s of
  AlterPartition back-off; with clients, the fetch delay.
- `failed_log_dirs`: a replica in a failed log directory stops leading and leaves the ISR. Also needs its broker.
- `controlled_shutdowns`: the shutdown succeeds, and hands over each partition with another in-sync replica. Also needs
  the broker, for one bound before it stops.
- `request_znodes`: notifications and election requests are deleted, and so are marked topics. Also needs all brokers of
  a marked topic.
- `reassignments`: an entry of the znode is started or removed; a reassignment whose target is in sync completes. Also
  needs the target, to complete.
- `accepted_reassignments`: an accepted request to reassign or cancel is written.
- `preferred_elections`: a requested election is carried out. Also needs the preferred replica, in sync.
- `rebalances`: leaders are rebalanced while the imbalance is over the threshold. Also needs the preferred replica, in
  sync. Extra time: the time until the next check.
- `unclean_elections`: a leaderless partition gets a leader, if its config allows that or on request. Also needs one
  eligible replica.
- `isr_shrinks`: a follower under `partition:data` leaves the ISR. Also needs the leader, with a new record. Extra time:
  1.5 x `replica.lag.time.max.ms`, and 1 s of back-off.
- `client_operations`: a produce or fetch succeeds. Also needs a full ISR and no fault at all, from one fetch delay
  earlier. Extra time: the operation's timeout.

The "fetch delay" is `replica.fetch.backoff.ms` plus twice `replica.fetch.wait.max.ms`: 2 s by default. A controller
checks the balance 5 s after its failover, and then every `leader.imbalance.check.interval.seconds`.

An election with a chosen selector is not checked, because the selector may decline. As in Kafka, removing a topic's
`false` for unclean election triggers no election, and the controller does not learn of a failed log directory under a
replica that a reassignment is still adding. Nothing is due for a topic whose deletion marker a tool has removed, until
the next failover.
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
