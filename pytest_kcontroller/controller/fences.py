"""The controller epoch check for each kind of write (KAFKA-6082). Each is replaceable, so that a mutant can remove it."""

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.seams import seam
from pytest_kcontroller.zookeeper.store import Fence, Store


@seam("controller.fence-states")
async def fence_of_states(context: Context, store: Store) -> Fence:
    """Fences partition state writes. Uses the epoch from the election and never rereads it (KAFKA-1096)."""
    return Fence(context.epoch_version)


@seam("controller.fence-topics")
def fence_of_topics(context: Context) -> Fence:
    """Fences topic znode writes."""
    return Fence(context.epoch_version)


@seam("controller.fence-deleted-topics")
def fence_of_deleted_topics(context: Context) -> Fence:
    """Fences the deletion of a topic's znodes and config."""
    return Fence(context.epoch_version)


@seam("controller.fence-deletion-markers")
def fence_of_deletion_markers(context: Context) -> Fence:
    """Fences the removal of markers in /admin/delete_topics."""
    return Fence(context.epoch_version)


@seam("controller.fence-notifications")
def fence_of_notifications(context: Context) -> Fence:
    """Fences the removal of handled notifications, preferred election requests and reassignment requests."""
    return Fence(context.epoch_version)


@seam("controller.fence-producer-ids")
def fence_of_producer_ids(context: Context) -> Fence:
    """Fences producer id block writes. Kafka checks only the znode's version."""
    return Fence(context.epoch_version)
