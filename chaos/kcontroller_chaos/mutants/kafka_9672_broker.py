"""KAFKA-9672, broker side: a leader keeps replicas in its ISR that are no longer assigned."""

from __future__ import annotations

from pytest_kcontroller.broker.replicas import Replica
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.seams import Mutant, unchanged

SEAM, ASSIGNED = "broker.assigned-replicas", "controller.is-assigned"


def including_removed(known: Replica | None, replicas: tuple[int, ...]) -> tuple[int, ...]:
    before = () if known is None else tuple(r for r in known.replicas if r not in replicas)
    if not before:
        unchanged(SEAM)
    return replicas + before


def always_assigned(context: Context, tp: TopicPartition, replica: int) -> bool:
    """Skips the check, which Kafka's controller has never had."""
    unchanged(ASSIGNED)  # not counted: this alone is not the bug
    return True


MUTANT = Mutant(
    name="KAFKA-9672-broker",
    description="A leader adds replicas that are no longer assigned to its ISR.",
    source="https://issues.apache.org/jira/browse/KAFKA-9672",
    replacements=(
        (ASSIGNED, always_assigned),
        (SEAM, including_removed),
    ),
    breaks=("leader-in-isr", "reassignments-end-in-target"),
)
