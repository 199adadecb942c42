"""Reads reassignment requests from /admin/reassign_partitions and removes the finished ones.

Kafka reads the znode only when it is created and overwrites it unconditionally, so entries added during a reassignment
never run (KAFKA-9478). This controller handles every change and writes conditionally.
"""

from collections.abc import Callable, Mapping

from pytest_kcontroller.controller.fences import fence_of_notifications
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.seams import seam
from pytest_kcontroller.zookeeper.session import Delete, Node, SetData
from pytest_kcontroller.zookeeper.store import Stale
from pytest_kcontroller.zookeeper.znodes import (
    REASSIGN_PARTITIONS,
    CorruptZnodeError,
    decode_reassignments,
    encode_reassignments,
)

Targets = Mapping[TopicPartition, tuple[int, ...]]


async def read_requested(term: Term) -> Targets:
    """Returns the entries that are new or changed since the last read, and renews the watch."""
    node = await term.store.get(REASSIGN_PARTITIONS, watch=True)
    entries = _entries(term, node)
    before = term.context.requested
    term.context.requested = entries
    return {tp: target for tp, target in entries.items() if before.get(tp) != target}


async def remove_entries(term: Term, done: Callable[[TopicPartition, tuple[int, ...]], bool]) -> None:
    """Removes the entries that match `done`, and deletes the znode when it is empty. Raises FencedError.

    Source: KafkaController.maybeRemoveFromZkReassignment.
    """
    while (node := await term.store.get(REASSIGN_PARTITIONS, watch=True)) is not None:
        entries = _entries(term, node)
        rest = remaining(term, {tp: target for tp, target in entries.items() if not done(tp, target)})
        version = version_to_replace(node)
        op = (
            SetData(REASSIGN_PARTITIONS, encode_reassignments(rest), version)
            if rest
            else Delete(REASSIGN_PARTITIONS, version)
        )
        requested = term.context.requested
        term.context.requested = {tp: target for tp, target in rest.items() if requested.get(tp) == target}
        if rest and len(rest) == len(entries):
            return
        (result,) = await term.store.write_each([op], fence=fence_of_notifications(term.context))
        if not isinstance(result, Stale):
            return


@seam("controller.remaining-reassignments")
def remaining(term: Term, rest: Targets) -> Targets:
    """Returns the entries to keep: all unfinished ones, whether started or not (KAFKA-6193)."""
    return rest


@seam("controller.reassignments-version")
def version_to_replace(node: Node) -> int:
    """Returns the version that was read, so that a concurrent change is not overwritten (KAFKA-9478)."""
    return node.stat.version


def _entries(term: Term, node: Node | None) -> Targets:
    """Decodes the znode. An unreadable one is reported and, as in Kafka, counts as empty and is later removed."""
    if node is None:
        return {}
    try:
        return decode_reassignments(node.data)
    except CorruptZnodeError as error:
        term.skipped.unreadable(error, node)
        return {}
