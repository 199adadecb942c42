"""Topic deletion, from the marker in /admin/delete_topics to the removal of the topic's znodes.

A queued topic gets no elections. Once deletion has started, its partitions are NonExistent and StopReplica deletes its
replicas. When every broker has confirmed, the topic znode, config and marker are removed, in that order. An offline or
failed replica makes the topic ineligible until one of its brokers starts.

The public functions also run any step that has become due, and raise FencedError and SessionExpiredError. Source:
kafka.controller.TopicDeletionManager (3.9).
"""

from collections.abc import Callable, Collection, Iterable, Sequence

from pytest_kcontroller.controller.context import Context, Replicas
from pytest_kcontroller.controller.fences import fence_of_deleted_topics, fence_of_deletion_markers
from pytest_kcontroller.controller.loading import topics_to_delete
from pytest_kcontroller.controller.reassignment_znode import remove_entries
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import (
    PartitionState,
    PartitionTransition,
    ReplicaState,
    ReplicaTransition,
)
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import TopicDeletionComplete
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC
from pytest_kcontroller.runtime.holds import BEFORE_MARKER_DELETE, BEFORE_TOPIC_DELETE
from pytest_kcontroller.seams import seam
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path
from pytest_kcontroller.zookeeper.recursive import delete_recursively
from pytest_kcontroller.zookeeper.session import Delete
from pytest_kcontroller.zookeeper.znodes import delete_topic_path, topic_path

CAUSE = "TopicDeletion"
DISABLED = f"{DELETE_TOPIC.name} is false"


async def load(term: Term) -> None:
    """Queues the marked topics at failover. A topic with an offline replica is ineligible.

    Kafka also waits for a topic's reassignment, which may never finish without leaders, and then never deletes the
    topic. This controller does not reassign topics that are queued for deletion.
    """
    marked = await topics_to_delete(term)
    if not DELETE_TOPIC.of(term.config):
        await reject(term, marked, DISABLED)
        return
    deletions = term.context.deletions
    deletions.queue(marked)
    deletions.mark_ineligible(topic for topic in marked if _has_offline_replica(term.context, topic))


@seam("controller.resume-deletions-at-start")
async def resume_at_failover(term: Term) -> None:
    """Resumes an earlier controller's deletions, which otherwise wait for an event that may never come (KAFKA-1681)."""
    await resume(term)


async def enqueue(term: Term, topics: Collection[str]) -> None:
    term.context.deletions.queue(topics)
    await resume(term)


async def resume_for_brokers(term: Term, brokers: Iterable[int]) -> None:
    """Resumes the deletion of topics that have replicas on these newly started brokers."""
    context = term.context
    if not context.deletions.queued:
        return
    found = {tp.topic: None for tps in context.replicas_on(brokers).values() for tp in tps if context.to_be_deleted(tp)}
    await resume_for_topics(term, list(found))


async def resume_for_topics(term: Term, topics: Sequence[str]) -> None:
    """Makes these topics eligible again and resumes their deletion (resumeDeletionForTopics)."""
    queued = [topic for topic in topics if topic in term.context.deletions.queued]
    if queued:
        term.context.deletions.mark_eligible(queued)
        await resume(term)


async def fail_replica_deletion(term: Term, replicas: Replicas) -> None:
    """Marks replicas, and their topics, as ineligible for deletion."""
    if failed := _queued(term.context, replicas):
        await _transition(term, failed, ReplicaState.DELETION_INELIGIBLE)
        term.context.deletions.mark_ineligible(_topics(failed))
        await resume(term)


async def complete_replica_deletion(term: Term, replicas: Replicas) -> None:
    """Marks replicas as deleted by their brokers."""
    await _transition(term, _queued(term.context, replicas), ReplicaState.DELETION_SUCCESSFUL)
    await resume(term)


async def resume(term: Term) -> None:
    """Completes topics whose replicas are all deleted, retries failed replicas and starts eligible topics.

    A failed replica is not retried while other replicas of its topic are being deleted; Kafka's unit tests call such a
    retry undesired.
    """
    context = term.context
    done: list[str] = []
    retry: list[str] = []
    eligible: list[str] = []
    for topic in sorted(context.deletions.queued):
        states = _replica_states(context, topic)
        if all(state is ReplicaState.DELETION_SUCCESSFUL for state in states):
            done.append(topic)
        elif ReplicaState.DELETION_STARTED not in states:
            if ReplicaState.DELETION_INELIGIBLE in states:
                retry.append(topic)
            if topic not in context.deletions.ineligible:
                eligible.append(topic)
    if done:
        await _complete_deletion(term, done)
    if retry:
        ineligible = _in_state(context, retry, lambda state: state is ReplicaState.DELETION_INELIGIBLE)
        await _transition(term, ineligible, ReplicaState.OFFLINE)
    if eligible:
        await _start(term, eligible)


async def reject(term: Term, topics: Sequence[str], why: str) -> None:
    """Reports why these topics are not deleted, and removes their markers."""
    for topic in sorted(topics):
        version = term.store.session.last_zxid  # the marker is removed now, so a later one is a new request
        term.skipped.report(delete_topic_path(topic), f"removed without deleting anything: {why}", version=version)
    await remove_markers(term, topics)


async def remove_markers(term: Term, topics: Iterable[str]) -> None:
    if ops := [Delete(delete_topic_path(topic)) for topic in sorted(topics)]:
        await term.runtime.holds.reach(BEFORE_MARKER_DELETE)
        await term.store.write_each(ops, fence=fence_of_deletion_markers(term.context))


async def _start(term: Term, topics: Sequence[str]) -> None:
    """Removes the partitions and starts deleting their online replicas (onTopicDeletion, onPartitionDeletion)."""
    context = term.context
    new = [topic for topic in topics if topic not in context.deletions.started]
    partitions = _partitions(context, new)
    for target in (PartitionState.OFFLINE, PartitionState.NON_EXISTENT):
        await term.partitions.transition(partitions, PartitionTransition(target=target, cause=CAUSE))
    context.deletions.start(new)
    await term.requests.update_metadata(context.registered_ids(), _partitions(context, topics))
    _adopt_stateless_replicas(context, topics)
    replicas = context.replicas_of(topics)
    offline = {b: off for b, tps in replicas.items() if (off := [tp for tp in tps if not context.online(tp, b)])}
    await _transition(term, offline, ReplicaState.DELETION_INELIGIBLE)
    undeleted = _in_state(context, topics, lambda state: state is not ReplicaState.DELETION_SUCCESSFUL)
    online = {b: on for b, tps in undeleted.items() if (on := [tp for tp in tps if context.online(tp, b)])}
    await _transition(term, online, ReplicaState.OFFLINE)
    await _transition(term, online, ReplicaState.DELETION_STARTED)
    context.deletions.mark_ineligible(_topics(offline))


def _adopt_stateless_replicas(context: Context, topics: Sequence[str]) -> None:
    """Marks replicas that a failed reassignment added as offline. They have no state, so Kafka waits for them forever."""
    for broker, tps in _in_state(context, topics, lambda state: state is ReplicaState.NON_EXISTENT).items():
        context.set_replica_state(broker, tps, ReplicaState.OFFLINE)


async def _complete_deletion(term: Term, topics: Sequence[str]) -> None:
    """Removes the znodes of topics whose replicas are all deleted. Markers go last, so that a successor can resume.

    Source: completeDeleteTopic. Kafka first mutes the watch on the topic znode; here that watch is harmless.
    """
    context = term.context
    replicas = {str(tp): list(context.assignments[tp].replicas) for tp in _partitions(context, topics)}
    term.record(TopicDeletionComplete(epoch=context.epoch, topics=list(topics), replicas=replicas))
    await _transition(term, context.replicas_of(topics), ReplicaState.NON_EXISTENT)
    await term.runtime.holds.reach(BEFORE_TOPIC_DELETE)
    fence = fence_of_deleted_topics(context)
    await delete_recursively(term.store, [topic_path(topic) for topic in topics], fence=fence)
    await delete_recursively(term.store, [config_path(TOPIC_CONFIGS, topic) for topic in topics], fence=fence)
    await remove_markers(term, topics)
    reassigned = any(tp.topic in topics for tp in context.reassigning())
    for topic in topics:
        context.drop_topic(topic)
    if reassigned:
        await remove_entries(term, lambda tp, _: tp.topic in topics)


async def _transition(term: Term, replicas: Replicas, target: ReplicaState) -> None:
    if replicas:
        await term.replicas.transition(replicas, ReplicaTransition(target=target, cause=CAUSE))


def _has_offline_replica(context: Context, topic: str) -> bool:
    return any(context.offline_of(tp) for tp in context.partitions_of(topic))


def _partitions(context: Context, topics: Iterable[str]) -> list[TopicPartition]:
    return [tp for topic in topics for tp in context.partitions_of(topic)]


def _topics(replicas: Replicas) -> list[str]:
    return list({tp.topic: None for tps in replicas.values() for tp in tps})


def _queued(context: Context, replicas: Replicas) -> Replicas:
    """Returns the replicas whose topics are queued for deletion."""
    if not context.deletions.queued:
        return {}
    return {b: queued for b, tps in replicas.items() if (queued := [tp for tp in tps if context.to_be_deleted(tp)])}


def _replica_states(context: Context, topic: str) -> list[ReplicaState]:
    return [
        context.replica_state(tp, broker)
        for tp in context.partitions_of(topic)
        for broker in context.assignments[tp].replicas
    ]


def _in_state(context: Context, topics: Iterable[str], predicate: Callable[[ReplicaState], bool]) -> Replicas:
    """Returns the replicas of these topics whose state matches `predicate`."""
    return {
        broker: found
        for broker, tps in context.replicas_of(topics).items()
        if (found := [tp for tp in tps if predicate(context.replica_state(tp, broker))])
    }
