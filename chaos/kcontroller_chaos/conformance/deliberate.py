"""The deliberate differences between the controller of Kafka 3.9 and the built-in one. The docs' site shows this table."""

from collections.abc import Callable, Iterable
from dataclasses import KW_ONLY, dataclass

from kcontroller_chaos.conformance import causes
from kcontroller_chaos.conformance.differences import Difference


@dataclass(frozen=True, slots=True)
class Deliberate:
    situation: str
    kafka: str
    builtin: str
    _: KW_ONLY
    scopes: Callable[[causes.Moment], Iterable[str]] = lambda moment: ()
    """Yields what may differ at a step. Without it, no scenario can reach the difference, and nothing is excused."""
    recordings: tuple[str, ...] = ()
    """The built-in recordings that show what Kafka does."""
    lasting: bool = False
    """Whether the difference may first show at a later step."""
    only: Callable[[Difference], bool] | None = None
    """If set, only these differences are excused, and the rest of the scope is still compared."""


DELIBERATE = (
    Deliberate(
        "A preferred election of a partition that never had a leader",
        "Throws, and leaves the election znode, which blocks later elections. Every later controller resigns during "
        "its failover until the partition has a leader",
        "Reports that no leader can be elected, and deletes the znode",
        scopes=causes.election_without_state,
        recordings=("1001", "1026"),
    ),
    Deliberate(
        "A topic is deleted during a reassignment",
        "Continues the reassignment. The deletion may never finish, or its entry may stay in the plan and block later plans",
        "Cancels the reassignment, and deletes the topic",
        scopes=causes.deleted_while_moved,
        recordings=("1011", "1029"),
        lasting=True,
    ),
    Deliberate(
        "A partition that never had a leader is reassigned",
        "Aborts before the new replicas get a state, and later omits them from requests. Even with its target in sync, "
        "the reassignment waits for the next failover",
        "Gives every replica a state, and completes the reassignment after the first election",
        scopes=causes.moved_without_state,
        recordings=("1031", "9002"),
        lasting=True,
    ),
    Deliberate(
        "The controller changes during such a reassignment",
        "Every new controller throws and resigns, so the cluster has none",
        "Records the failure, and continues with the other partitions",
        scopes=causes.failover_with_such_a_move,
        recordings=("never-led",),
    ),
    Deliberate(
        "A plan lists a broker twice for one partition",
        "Moves the partition, but never removes its entry, which blocks later plans",
        "Rejects the entry, as both do in AlterPartitionReassignments",
        scopes=causes.plan_with_duplicates,
        recordings=("rejections",),
    ),
    Deliberate(
        "A cancellation or replacement drops all in-sync replicas",
        "Drops them, which leaves no leader and can lose records (KAFKA-14424)",
        "Rejects the request",
        scopes=causes.in_sync_replicas_dropped,
        recordings=("cancellations",),
    ),
    Deliberate(
        "A cancellation or replacement drops the leader",
        "Stops it first, so the partition loses its leader although other replicas are in sync",
        "First elects an in-sync replica, from the new target if possible",
        scopes=causes.leader_dropped,
        recordings=("cancellations",),
    ),
    Deliberate(
        "An unclean election puts the whole target in the ISR",
        "Keeps waiting for an ISR change that need never come",
        "Completes the reassignment",
        scopes=causes.target_elected,
        recordings=("leaderless-moves",),
    ),
    Deliberate(
        "The target is in sync, but none of it can lead",
        "Removes the old replicas anyway, which leaves no leader",
        "Keeps the leader and waits",
        scopes=causes.target_cannot_lead,
        recordings=("unavailable-target",),
    ),
    Deliberate(
        "An AlterPartition request is rejected",
        "Sends UpdateMetadata for the partition, which refreshes its offline replicas",
        "Sends none, because a node retries when it gets one, and so would loop",
        scopes=causes.rejected_alter_partition,
        recordings=("seed-22",),
        lasting=True,
        only=causes.only_offline_replicas,
    ),
    Deliberate(
        "An election, or a broker leaves its ISRs",
        "Rereads all partition states",
        "Uses cached states, and rereads after a version conflict or if it finds no leader",
    ),
    Deliberate(
        "A leader before Kafka 2.7 has just added a departed broker to an ISR",
        "Removes the broker",
        "Leaves it until that leader shrinks the ISR",
    ),
    Deliberate(
        "An unclean election with a protocol version below 3.2",
        "Marks the leader as recovered",
        "Supports only the 3.9 protocol, and marks it as recovering",
    ),
    Deliberate(
        "AlterPartition with an empty ISR",
        "Writes it, which prevents any clean election",
        "Returns `INELIGIBLE_REPLICA` (`OPERATION_NOT_ATTEMPTED` to leaders before 3.2)",
    ),
    Deliberate(
        "AlterPartition adds a non-replica",
        "Trusts the leader",
        "Rejects it and increments the leader epoch, so the leader learns its replicas",
    ),
    Deliberate(
        "A delayed AlterPartition adds a replica whose log directory has failed",
        "Accepts it, so an offline replica is in the ISR",
        "Returns `INELIGIBLE_REPLICA`",
    ),
    Deliberate(
        "A storage error is still queued when its broker has registered again",
        "Takes the replica offline",
        "Ignores the response of the earlier registration",
    ),
    Deliberate(
        "AllocateProducerIds",
        "Checks the znode version",
        "Also checks the controller epoch, so a deposed controller allocates no ids",
    ),
    Deliberate(
        "A request or a rejection concerns a partition whose plan entry is still unread",
        "Removes the entry, which is then lost",
        "Removes only entries that it has read; a newer entry replaces the request",
    ),
    Deliberate(
        "The response to a delete is lost, and a client recreates the znode, such as a plan",
        "Repeats the delete, so the new request is lost",
        "Keeps the new znode, and handles it",
    ),
    Deliberate("A tool adds partitions during a reassignment", "Overwrites them in the topic znode", "Keeps them"),
    Deliberate(
        "A reassignment adds a replica that is still in the ISR of a leaderless partition",
        "Elects no leader",
        "Elects that replica",
    ),
    Deliberate(
        "The controller dies during a cancellation",
        "An uninformed leader takes the removed replica back",
        "Removes non-replicas from leadership and the ISR at the next failover",
    ),
)


def docs_table() -> str:
    rows = [
        (difference.situation, difference.kafka, difference.builtin, ", ".join(difference.recordings))
        for difference in DELIBERATE
    ]
    lines = [("Situation", "Kafka 3.9", "Built-in", "Recordings"), ("---",) * 4, *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)
