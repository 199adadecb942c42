"""ReplicaLeaderElection: a preferred or unclean election on demand.

The triggers are an ElectLeaders request, /admin/preferred_replica_election (older tools) and the automatic leader
rebalance.

Source: kafka.controller.KafkaController.processReplicaLeaderElection, onReplicaElection (3.9).

Kafka's watch is PreferredReplicaElectionHandler, formerly PreferredReplicaElectionListener. Older Kafka elects in
onPreferredReplicaElection, which a failover calls through maybeTriggerPreferredReplicaElection.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.events.event import RequestEvent, TermEvent
from pytest_kcontroller.controller.fences import fence_of_notifications
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import FailureReason, PartitionState, PartitionTransition
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.election import ElectionReason, ElectionType
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.text import format_item
from pytest_kcontroller.utils.turns import Chunks
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION, decode_partitions
from pytest_kcontroller.zookeeper.session import Delete
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

NAME = "ReplicaLeaderElection"
METRIC = "ManualLeaderBalanceRateAndTimeMs"


@dataclass(frozen=True, slots=True, kw_only=True)
class ElectLeaders:
    """An admin client's election request. `partitions` is None for all partitions."""

    type: ElectionType
    partitions: tuple[TopicPartition, ...] | None


@dataclass(frozen=True, slots=True)
class ElectionResult:
    """One partition's new `leader`, or an `error` with its `message`."""

    error: ErrorCode
    message: str | None = None
    leader: int = NO_LEADER


@dataclass(frozen=True, slots=True)
class ElectLeadersResult:
    """The result for each partition, or an `error` for the whole request."""

    error: ErrorCode
    results: Mapping[TopicPartition, ElectionResult] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ReplicaLeaderElection(RequestEvent):
    """An election requested by an admin client. Takes an ElectLeaders and responds with an ElectLeadersResult."""

    name = NAME
    source = "an ElectLeaders request"
    metric = METRIC

    async def respond(self, term: Term) -> ElectLeadersResult:
        request: ElectLeaders = self.request
        partitions = tuple(term.context.partitions()) if request.partitions is None else request.partitions
        results = await elect(term, partitions, request.type, unclean=request.type is ElectionType.UNCLEAN)
        return ElectLeadersResult(ErrorCode.NONE, results)

    @staticmethod
    def error_response(error: ErrorCode) -> Any:
        return ElectLeadersResult(error)


@dataclass(frozen=True, slots=True)
class PreferredReplicaElection(TermEvent):
    """An election requested in /admin/preferred_replica_election. Also runs at failover."""

    name = NAME
    source = "/admin/preferred_replica_election"
    metric = METRIC

    async def process(self, term: Term) -> None:
        """Runs the elections, then deletes the znode whatever their outcome, because tools wait for that.

        An unreadable znode is left in place. Any deletion triggers this event again, which renews the watch.
        """
        if (znode := await term.store.get(PREFERRED_ELECTION, watch=True)) is None:
            return
        try:
            partitions = decode_partitions(znode.data, PREFERRED_ELECTION)
        except CorruptZnodeError as error:
            term.skipped.unreadable(error, znode)
            return
        if unknown := [str(tp) for tp in partitions if tp not in term.context.assignments]:
            why = f"ignored partitions that do not exist: {format_item(unknown)}"
            term.skipped.report(PREFERRED_ELECTION, why, version=znode.stat.mzxid)
        results = await _validate(term, partitions, ElectionType.PREFERRED)
        try:
            await _run_elections(term, results, ElectionType.PREFERRED)
        finally:
            await term.store.write_each([Delete(PREFERRED_ELECTION)], fence=fence_of_notifications(term.context))


async def elect(
    term: Term, partitions: Iterable[TopicPartition], kind: ElectionType, *, unclean: bool = False
) -> dict[TopicPartition, ElectionResult]:
    """Returns each partition's result, in order. `unclean` overrides the topic config. Raises FencedError."""
    results = await _validate(term, partitions, kind)
    await _run_elections(term, results, kind, unclean=unclean)
    return results


async def _validate(
    term: Term, partitions: Iterable[TopicPartition], kind: ElectionType
) -> dict[TopicPartition, ElectionResult]:
    """Returns preliminary results. Partitions that need an election start as `_NOT_AVAILABLE[kind]`."""
    results: dict[TopicPartition, ElectionResult] = {}
    async for chunk in Chunks(partitions):
        results |= {tp: _preliminary_result(term, tp, kind) for tp in chunk}
    return results


def _preliminary_result(term: Term, tp: TopicPartition, kind: ElectionType) -> ElectionResult:
    context = term.context
    if tp not in context.assignments:
        return ElectionResult(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The partition does not exist.")
    if context.to_be_deleted(tp):
        return ElectionResult(ErrorCode.INVALID_TOPIC_EXCEPTION, "The topic is being deleted")
    if _has_valid_leader(term, tp, kind):
        return _NOT_NEEDED
    if kind is ElectionType.PREFERRED and tp not in context.leadership:
        return ElectionResult(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, f"{tp}: the partition has never had a leader")
    return _NOT_AVAILABLE[kind]


async def _run_elections(
    term: Term, results: dict[TopicPartition, ElectionResult], kind: ElectionType, *, unclean: bool = False
) -> None:
    electable = [tp for tp, result in results.items() if result is _NOT_AVAILABLE[kind]]
    transition = PartitionTransition(target=PartitionState.ONLINE, cause=NAME, election=_REASONS[kind], unclean=unclean)
    failures = await term.partitions.transition(electable, transition)
    for tp in electable:
        if (why := failures.get(tp)) is None:
            results[tp] = ElectionResult(ErrorCode.NONE, leader=term.context.leadership[tp].leader)
        elif why is FailureReason.NOT_NEEDED:
            results[tp] = _NOT_NEEDED
        else:
            results[tp] = ElectionResult(results[tp].error, f"{tp}: {why.value}")


_REASONS: Mapping[ElectionType, ElectionReason] = {
    ElectionType.PREFERRED: ElectionReason.PREFERRED,
    ElectionType.UNCLEAN: ElectionReason.OFFLINE,
}
_NOT_NEEDED = ElectionResult(ErrorCode.ELECTION_NOT_NEEDED, "Leader election not needed for topic partition.")
_NOT_AVAILABLE: Mapping[ElectionType, ElectionResult] = {
    ElectionType.PREFERRED: ElectionResult(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE),
    ElectionType.UNCLEAN: ElectionResult(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE),
}


def _has_valid_leader(term: Term, tp: TopicPartition, kind: ElectionType) -> bool:
    """Whether the partition already has the leader that the election asks for, so that none is needed."""
    context = term.context
    leader = leader_before(context, tp)
    if kind is ElectionType.PREFERRED:
        if term.selector_defines_preferred:
            return False  # only the selector can tell
        return context.assignments[tp].replicas[:1] == (leader,)  # a tool may have written an empty replica list
    return context.live(leader)


@seam("controller.leader-before-election")
def leader_before(context: Context, tp: TopicPartition) -> int:
    """Returns the current leader, or NO_LEADER if the partition has never had one.

    Kafka 3.9 assumes that there is one (NoSuchElementException: None.get) and leaves the request znode in place. Each
    new controller then finds the znode during failover, and resigns.
    """
    state = context.leadership.get(tp)
    return NO_LEADER if state is None else state.leader
