"""Partition reassignment (KIP-455), in phases: U, then A or B.

U writes the origin and target to the topic znode. A starts the new replicas while the target is not in sync. B moves
leadership to the target once it is in sync, and removes the old replicas. The topic znode keeps the origin until the
end, so that a new controller can resume. Every step is idempotent.

The public functions raise FencedError and SessionExpiredError.
Source: kafka.controller.KafkaController.onPartitionReassignment (3.9).

The topic znode lists all replicas (RS), those being added (AR) and those being removed (RR). The "origin" is RS without
AR, and the "target" is RS without RR. A cancellation is a reassignment to the origin.

- U1: store RS, AR and RR. Writes and requests: topic znode (version 3).
- U2: update the controller's cache.
- U3: delete unneeded replicas that an earlier reassignment added, moving leadership first if necessary. Writes and
  requests: state znode, StopReplica.
- A1: increment the leader epoch and announce the replicas. Writes and requests: state znode, LeaderAndIsr,
  UpdateMetadata.
- A2: start the added replicas as followers. Writes and requests: LeaderAndIsr.
- B1: mark the added replicas online.
- B2: set the cached assignment to the target.
- B3: elect a target replica, or increment the leader epoch if one already leads. Writes and requests: state znode,
  LeaderAndIsr.
- B4: take the removed replicas out of the ISR and stop them. Writes and requests: state znode, LeaderAndIsr,
  StopReplica.
- B5: delete the removed replicas, without waiting. Writes and requests: StopReplica.
- B6: set RS to the target; clear AR and RR. Writes and requests: topic znode.
- B7: complete the request. Writes and requests: `/admin/reassign_partitions`.
- B8: notify all brokers. Writes and requests: UpdateMetadata.

Without faults, replacing one replica takes three leader epochs: A1, B3 and B4.

The controller rereads the ISR from ZooKeeper after a reassignment request, an AlterPartition, an election, an ISR
notification (leaders before Kafka 2.7), the start of a target broker, and a failover.

docs/4-internals/protocols.md describes invalid requests and the special cases.

In older Kafka, `start` is initiateReassignReplicasForTopicPartition, and `complete` is
ReassignedPartitionsIsrChangeListener.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from pytest_kcontroller.controller import topic_deletion
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.reassignment import is_complete, stray_replicas
from pytest_kcontroller.controller.failures import consequence
from pytest_kcontroller.controller.fences import fence_of_topics
from pytest_kcontroller.controller.reassignment_znode import remove_entries
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import (
    PartitionState,
    PartitionTransition,
    ReplicaState,
    ReplicaTransition,
)
from pytest_kcontroller.model.cluster import NO_LEADER, Assignment, LeaderAndIsr, TopicPartition, next_epoch
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import ReassignmentFailed, ReplicasReassigned
from pytest_kcontroller.model.history.codes import Activity
from pytest_kcontroller.model.internal_errors import record_if_bug
from pytest_kcontroller.runtime.holds import BEFORE_TOPIC_WRITE
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.errors import ApiError, ErrorCode
from pytest_kcontroller.zookeeper.session import SetData
from pytest_kcontroller.zookeeper.store import Stale, Written
from pytest_kcontroller.zookeeper.znodes import decode_topic, encode_topic, topic_path

CAUSE = "PartitionReassignment"


class CannotReassignError(Exception):
    """A reassignment step cannot run now. It is retried when one of its brokers starts, or at failover."""


async def start(term: Term, assignments: Mapping[TopicPartition, Assignment]) -> dict[TopicPartition, ApiError]:
    """Starts reassignments one at a time and returns each one's result. A failure does not affect the others.

    Source: KafkaController.maybeTriggerPartitionReassignment.
    """
    return {tp: await _advance_or_fail(term, tp, assignment) for tp, assignment in assignments.items()}


async def resume(term: Term, predicate: Callable[[TopicPartition, Assignment], bool]) -> None:
    """Resumes the reassignments that match `predicate` (KafkaController.maybeResumeReassignments)."""
    for tp in term.context.reassigning():
        if predicate(tp, assignment := term.context.assignments[tp]):
            await _advance_or_fail(term, tp, assignment)


async def complete(term: Term, tps: Iterable[TopicPartition]) -> None:
    """Finishes reassignments whose target is in sync (KafkaController.maybeCompleteReassignment)."""
    for tp in tps:
        if term.context.is_reassigning(tp) and await _in_sync(term, tp):
            await _advance_or_fail(term, tp, term.context.assignments[tp])


async def complete_elected(term: Term) -> None:
    """Finishes the reassignments whose target an election has put into the ISR.

    An unclean election and a first election write the ISR, so no AlterPartition follows. Kafka 3.9 keeps waiting for one.
    """
    context = term.context
    elected = term.partitions.take_elected()
    await complete(term, [tp for tp in elected if context.is_reassigning(tp) and is_complete(context, tp)])


async def resume_for_brokers(term: Term, brokers: Sequence[int]) -> None:
    """Resumes the reassignments whose target includes one of these newly started brokers.

    Also resumes those that are already complete, because a partition may only now have got its first leader.
    """

    def is_unblocked(tp: TopicPartition, assignment: Assignment) -> bool:
        return any(broker in assignment.target for broker in brokers) or is_complete(term.context, tp)

    await resume(term, is_unblocked)


async def resume_at_failover(term: Term, exclude: Iterable[TopicPartition]) -> None:
    """Resumes the reassignments in the topic znodes, and unfinished cancellations.

    Skips topics queued for deletion, and `exclude`: those already restarted from /admin/reassign_partitions.
    """
    context = term.context
    started = frozenset(exclude)
    strays = {tp: context.assignments[tp] for tp in context.strays}
    due = {
        tp: a
        for tp, a in (strays | ongoing_reassignments(term)).items()
        if tp not in started and not context.to_be_deleted(tp)
    }
    await start(term, due)


@seam("controller.reassignments-under-way")
def ongoing_reassignments(term: Term) -> dict[TopicPartition, Assignment]:
    """Returns the reassignments in progress according to ZooKeeper, ignoring earlier terms (KAFKA-5310)."""
    return {tp: term.context.assignments[tp] for tp in term.context.reassigning()}


async def _advance_or_fail(term: Term, tp: TopicPartition, assignment: Assignment) -> ApiError:
    if tp.topic in term.context.deletions.started:
        return ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "the topic is being deleted")
    try:
        await _advance(term, tp, assignment)
    except Exception as error:
        if consequence(error).ends_term:
            raise
        record_if_bug(term.record, "a reassignment", error, code=Activity.REASSIGNMENT.value)
        term.record(
            ReassignmentFailed(
                topic=tp.topic, partition=tp.partition, target=list(assignment.target), why=safe_repr(error, str)
            )
        )
        return ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, safe_repr(error, str))
    return ApiError()


async def _advance(term: Term, tp: TopicPartition, assignment: Assignment) -> None:
    term.context.deletions.mark_ineligible([tp.topic])
    await _update(term, tp, assignment)
    if await _in_sync(term, tp):
        await _finish(term, tp)
    else:
        await _prepare(term, tp)


async def _in_sync(term: Term, tp: TopicPartition) -> bool:
    """Whether the target is in sync. Rereads the state, because leaders before Kafka 2.7 write it directly."""
    await term.states.load([tp])
    return is_complete(term.context, tp)


# --- U


async def _update(term: Term, tp: TopicPartition, assignment: Assignment) -> None:
    """Records a new target (steps U1 to U3). Stops replicas that an earlier reassignment added and this one drops."""
    context = term.context
    current = context.assignments[tp]
    if current != assignment:
        await _write_assignment(term, tp, assignment)
        context.reassign(tp, assignment)
    strays = stray_replicas(context, tp)
    for replica in (r for r in strays if r not in current.replicas):
        context.set_replica_state(replica, [tp], ReplicaState.DELETION_INELIGIBLE)
    dropped = [r for r in current.replicas if r not in assignment.replicas]
    leaving = dict.fromkeys((*dropped, *strays))
    await _replace_leaving_leader(term, tp, leaving)
    await _stop_replicas(term, tp, leaving)
    context.strays.pop(tp, None)
    context.begin_reassignment(tp)


async def _replace_leaving_leader(term: Term, tp: TopicPartition, leaving: Collection[int]) -> None:
    """Replaces a leader that U3 is about to stop: by a replica of the target if one is in sync, else by one of the origin.

    Kafka stops the leader first, which leaves the partition offline.
    """
    context = term.context
    assignment = term.context.assignments[tp]
    for reason, candidates in (
        (ElectionReason.REASSIGNED, assignment.target),
        (ElectionReason.OFFLINE, assignment.replicas),
    ):
        known = context.leadership.get(tp)
        if known is not None and known.leader in leaving and _in_sync_among(context, tp, candidates):
            move = PartitionTransition(target=PartitionState.ONLINE, cause=CAUSE, election=reason)
            await term.partitions.transition([tp], move)


# --- A


async def _prepare(term: Term, tp: TopicPartition) -> None:
    """Starts the new replicas (steps A1, A2), even if there never was a leader, for a later election or deletion."""
    context = term.context
    has_state = tp in context.leadership
    if has_state:
        await _elect_returning_replica(term, tp)
        await raise_leader_epoch(term, tp)
    adding = sorted(context.assignments[tp].adding)
    new = [r for r in adding if context.replica_state(tp, r) is ReplicaState.NON_EXISTENT]
    await term.replicas.transition({r: [tp] for r in new}, ReplicaTransition(target=ReplicaState.NEW, cause=CAUSE))
    if not has_state:
        raise CannotReassignError(f"{tp} has no leader yet")


async def _elect_returning_replica(term: Term, tp: TopicPartition) -> None:
    """Elects a replica that is being added if it is still in the ISR of a partition without a leader.

    KAFKA-14424 leaves that state behind. Kafka elects no leader, so the reassignment would never finish.
    """
    context = term.context
    if context.leadership[tp].leader == NO_LEADER and _in_sync_among(
        context, tp, sorted(context.assignments[tp].adding)
    ):
        for target in (PartitionState.OFFLINE, PartitionState.ONLINE):
            move = PartitionTransition(target=target, cause=CAUSE, election=ElectionReason.OFFLINE)
            await term.partitions.transition([tp], move)


async def raise_leader_epoch(term: Term, tp: TopicPartition) -> None:
    """Increments the leader epoch and sends the current replica list. Raises CannotReassignError and FencedError."""
    context = term.context
    rewrite = term.states.rewrite([tp])
    before = context.leadership.get(tp)
    while states := await rewrite.states():
        before = states[tp]
        bumped = replace(before, leader_epoch=next_epoch(before.leader_epoch), controller_epoch=context.epoch)
        await rewrite.write({tp: bumped})
    if (why := rewrite.changed.failed.get(tp)) is not None or before is None:
        raise CannotReassignError(f"the leader epoch of {tp} cannot be raised: {why}")
    state = rewrite.changed.written[tp]
    keep_bumped(context, tp, before)
    batch = term.requests.batch()
    assignment = context.assignments[tp]
    batch.leader_and_isr(assignment.origin, tp, state, is_new=False)
    batch.leader_and_isr(assignment.adding, tp, state, is_new=True)
    await term.requests.send(batch)


@seam("controller.keep-bumped")
def keep_bumped(context: Context, tp: TopicPartition, before: LeaderAndIsr) -> None:
    """Leaves the incremented leader epoch in the context, so that UpdateMetadata carries it too (KAFKA-9212)."""


# --- B


async def _finish(term: Term, tp: TopicPartition) -> None:
    """Moves leadership to the target and removes the old replicas (steps B1 to B8)."""
    context = term.context
    assignment = term.context.assignments[tp]
    online = ReplicaTransition(target=ReplicaState.ONLINE, cause=CAUSE)
    await term.replicas.transition({r: [tp] for r in sorted(assignment.adding)}, online)
    done = Assignment(assignment.target)
    use_target_assignment(context, tp, done)
    if not await _move_leader_if_required(term, tp, done.replicas) and _in_sync_among(context, tp, assignment.removing):
        context.reassign(tp, assignment)
        raise CannotReassignError(f"no replica in the target {list(done.replicas)} can lead {tp} now")
    await _stop_replicas(term, tp, assignment.removing)
    await _write_assignment(term, tp, done)
    context.reassign(tp, done)
    await remove_entries(term, lambda other, target: other == tp and target == done.replicas)
    context.end_reassignment(tp)
    await term.requests.update_metadata(context.registered_ids(), [tp])
    await topic_deletion.resume_for_topics(term, [tp.topic])


@seam("controller.tell-target")
def use_target_assignment(context: Context, tp: TopicPartition, done: Assignment) -> None:
    """Caches the target as the assignment, so that from B3 on the leader cannot re-add removed replicas (KAFKA-9672)."""
    context.reassign(tp, done)


async def _move_leader_if_required(term: Term, tp: TopicPartition, target: Sequence[int]) -> bool:
    """Tries to make a target replica lead; returns success (KafkaController.moveReassignedPartitionLeaderIfRequired)."""
    context = term.context
    if (known := context.leadership.get(tp)) is None:
        raise CannotReassignError(f"{tp} has no leader yet")
    if known.leader in target and context.online(tp, known.leader):
        await raise_leader_epoch(term, tp)
        return True
    move = PartitionTransition(target=PartitionState.ONLINE, cause=CAUSE, election=ElectionReason.REASSIGNED)
    return not await term.partitions.transition([tp], move)


def _in_sync_among(context: Context, tp: TopicPartition, replicas: Sequence[int]) -> bool:
    """Whether any of `replicas` is online and in sync, and so could lead."""
    return any(context.online(tp, replica) for replica in context.leadership[tp].isr if replica in replicas)


# --- shared steps


async def _stop_replicas(term: Term, tp: TopicPartition, replicas: Iterable[int]) -> None:
    """Removes replicas from the ISR and deletes them, without waiting for their brokers."""
    for target in (
        ReplicaState.OFFLINE,
        ReplicaState.DELETION_STARTED,
        ReplicaState.DELETION_SUCCESSFUL,
        ReplicaState.NON_EXISTENT,
    ):
        move = ReplicaTransition(target=target, cause=CAUSE)
        await term.replicas.transition({replica: [tp] for replica in sorted(replicas)}, move)


async def _write_assignment(term: Term, tp: TopicPartition, assignment: Assignment) -> None:
    """Writes an assignment to the topic znode. Unlike Kafka, keeps partitions that were added meanwhile.

    Raises CannotReassignError, CorruptZnodeError and FencedError.
    """
    path = topic_path(tp.topic)
    context = term.context
    await term.runtime.holds.reach(BEFORE_TOPIC_WRITE)
    while (node := await term.store.get(path)) is not None:
        topic = decode_topic(tp.topic, node.data)
        if topic.topic_id not in (None, context.topic_id(tp.topic)):
            raise CannotReassignError(f"the topic {tp.topic} has been deleted and recreated")
        topic = replace(
            topic,
            topic_id=context.topic_id(tp.topic),
            partitions=dict(sorted((topic.partitions | {tp.partition: assignment}).items())),
        )
        write = SetData(path, encode_topic(topic), node.stat.version)
        (result,) = await term.store.write_each([write], fence=fence_of_topics(context))
        if isinstance(result, Written):
            term.record(ReplicasReassigned.to(tp, assignment, epoch=context.epoch))
            return
        if not isinstance(result, Stale):
            raise CannotReassignError(f"the assignment of {tp.topic} exceeds ZooKeeper's packet limit")
    raise CannotReassignError(f"the topic {tp.topic} has been deleted")
