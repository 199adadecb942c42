"""KAFKA-6082 for the removal of topic deletion markers only. All other writes stay fenced."""

from __future__ import annotations

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.seams import Mutant
from pytest_kcontroller.zookeeper.session import ANY_VERSION
from pytest_kcontroller.zookeeper.store import Fence


def any_epoch(context: Context) -> Fence:
    return Fence(ANY_VERSION)


MUTANT = Mutant(
    name="KAFKA-6082-markers",
    description="A deposed controller removes requests to delete a topic; its other writes are fenced.",
    source="https://issues.apache.org/jira/browse/KAFKA-6082",
    replacements=(("controller.fence-deletion-markers", any_epoch),),
    breaks=("no-stale-epoch-write",),
)
