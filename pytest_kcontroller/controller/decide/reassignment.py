"""Decides whether a reassignment may start and whether it is complete.

Sources: kafka.controller.KafkaController.validateReplicas, maybeBuildReassignment, isReassignmentComplete (3.9).
"""

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import NO_LEADER, Assignment, TopicPartition, why_not_brokers
from pytest_kcontroller.seams import seam
from pytest_kcontroller.wire.errors import ApiError, ErrorCode

UNASSIGNED = Assignment(())


def build(context: Context, tp: TopicPartition, target: tuple[int, ...] | None) -> Assignment | ApiError:
    """Returns the assignment for moving `tp` to `target`, or an error. A `target` of None cancels the reassignment.

    New replicas need not be live. Only the API requires that (`dead_additions`); a reassignment by znode waits for
    them.
    """
    current = context.assignments.get(tp, UNASSIGNED)
    if target is None:
        if not current.reassigning:
            return ApiError(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "the partition has no reassignment in progress")
        target = current.origin
    elif (why := _malformed(target) or why_not_brokers(target, context.controllers)) is not None:
        return ApiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, why)
    if not current.replicas or context.to_be_deleted(tp):
        return ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "the partition does not exist")
    assignment = current.reassigned_to(target)
    if not keeps_in_sync(context, tp, assignment):
        return ApiError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"no eligible leader in the ISR {list(context.leadership[tp].isr)} is in {list(assignment.replicas)}",
        )
    return assignment


def _malformed(target: tuple[int, ...]) -> str | None:
    if not target:
        return "the replica list is empty"
    if len(dict.fromkeys(target)) < len(target):
        return f"the replica list {list(target)} has duplicates"
    return f"the replica list {list(target)} has a negative broker id" if min(target) < 0 else None


def dead_additions(context: Context, tp: TopicPartition, target: tuple[int, ...]) -> ApiError | None:
    """Returns an error if `target` adds a broker that is not live."""
    adding = context.assignments.get(tp, UNASSIGNED).reassigned_to(target).adding
    if dead := [replica for replica in adding if not context.live(replica)]:
        return ApiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, f"cannot add brokers {dead}: they are not live")
    return None


@seam("controller.keeps-in-sync")
def keeps_in_sync(context: Context, tp: TopicPartition, assignment: Assignment) -> bool:
    """Whether `assignment` keeps a possible leader. A cancellation or replacement drops replicas at once (KAFKA-14424)."""
    if (state := context.leadership.get(tp)) is None:
        return True
    live = [replica for replica in state.isr if context.online(tp, replica)]
    return any(replica in assignment.replicas for replica in live or state.isr)


def stray_replicas(context: Context, tp: TopicPartition) -> tuple[int, ...]:
    """Returns the leader and ISR members, now or at failover, that are not assigned replicas.

    They exist when a controller died while removing replicas.
    """
    state, replicas = context.leadership.get(tp), context.assignments[tp].replicas
    if state is None:
        return ()
    members = dict.fromkeys((*context.strays.get(tp, ()), *state.isr, state.leader))
    return tuple(member for member in members if member not in (*replicas, NO_LEADER))


def is_complete(context: Context, tp: TopicPartition) -> bool:
    """Whether all target replicas are in sync. A reassignment that only reorders replicas is always complete."""
    assignment = context.assignments[tp]
    state = context.leadership.get(tp)
    if not assignment.reassigning:
        return True
    return state is not None and all(replica in state.isr for replica in assignment.target)
