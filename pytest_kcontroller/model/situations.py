"""The situations in which a selector or strategy is called. Runs count them, so that a pass says what was tested."""

from collections.abc import Iterable, Iterator

from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.election import ElectionReason, PartitionView

UNCLEAN = "unclean"
NO_LIVE_ISR = "no-live-isr"
OUT_OF_SYNC = "out-of-sync-replica"
REASSIGNMENT = "reassignment"
STOPPING_BROKER = "stopping-broker"
FAILED_LOG_DIR = "failed-log-dir"
NEW_CONTROLLER = "new-controller"
UNEVEN_RACKS = "uneven-racks"
NEW_TOPIC = "new-topic"
ADDED_PARTITIONS = "added-partitions"
SPARSE_IDS = "sparse-ids"

# Only a rejected request has these. They are not in `POSSIBLE`, because no run needs to cover them.
REJECTED = "rejected"
ALLOWS_NONE = "allows-returned-none"
ALLOWS_VALUE = "allows-returned-value"
PLACED_BY_DEFAULT = "placed-by-default"

_OF_ANY_ELECTION = (OUT_OF_SYNC, STOPPING_BROKER, FAILED_LOG_DIR, UNEVEN_RACKS)
POSSIBLE: dict[str | None, tuple[str, ...]] = {
    ElectionReason.OFFLINE: (UNCLEAN, NO_LIVE_ISR, REASSIGNMENT, NEW_CONTROLLER, *_OF_ANY_ELECTION),
    ElectionReason.PREFERRED: (NO_LIVE_ISR, REASSIGNMENT, NEW_CONTROLLER, *_OF_ANY_ELECTION),
    ElectionReason.CONTROLLED_SHUTDOWN: (NO_LIVE_ISR, REASSIGNMENT, *_OF_ANY_ELECTION),
    ElectionReason.REASSIGNED: (NO_LIVE_ISR, NEW_CONTROLLER, *_OF_ANY_ELECTION),
    None: (NEW_TOPIC, ADDED_PARTITIONS, UNEVEN_RACKS, SPARSE_IDS),
}
"""The situations that can occur for each election reason, and under None for a strategy.

Only an `offline` election can be unclean. A failover runs no controlled shutdown. A `reassigned` election sees only the
target replicas, and so no reassignment.
"""


def of_election(view: PartitionView, reason: ElectionReason) -> Iterator[str]:
    """Yields the situations that a view shows. Only the controller knows of a failover or a failed log directory."""
    brokers = view.brokers
    replicas = view.assignment.replicas
    live = [replica for replica in replicas if brokers.live(replica)]
    in_sync = [replica for replica in live if replica in view.isr]
    if not in_sync:
        yield UNCLEAN if view.unclean_allowed and live else NO_LIVE_ISR
    if len(in_sync) < len(live):
        yield OUT_OF_SYNC
    if view.assignment.reassigning:
        yield REASSIGNMENT
    stopping = [replica for replica in replicas if brokers.shutting_down(replica)]
    if stopping and not (reason is ElectionReason.CONTROLLED_SHUTDOWN and stopping == [view.leader]):
        yield STOPPING_BROKER
    if _is_uneven(map(brokers.rack, replicas)):
        yield UNEVEN_RACKS


def of_request(request: AssignmentRequest) -> Iterator[str]:
    yield ADDED_PARTITIONS if request.first_partition else NEW_TOPIC
    if _is_uneven(broker.rack for broker in request.brokers):
        yield UNEVEN_RACKS
    if request.brokers[-1].id != len(request.brokers) - 1:
        yield SPARSE_IDS


def _is_uneven(racks: Iterable[str | None]) -> bool:
    """Whether one rack has more of these brokers than another."""
    known = [rack for rack in racks if rack is not None]
    sizes = [known.count(rack) for rack in known]
    return bool(sizes) and min(sizes) < max(sizes)
