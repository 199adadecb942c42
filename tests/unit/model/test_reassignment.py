"""How a reassignment changes a partition's replicas. The examples come from Kafka's ControllerContextTest."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pytest_kcontroller.model.cluster import Assignment

STABLE = Assignment((1, 2, 3))
IN_PROGRESS = Assignment((4, 5, 6, 1, 2, 3), adding=(4, 5, 6), removing=(1, 2, 3))

replicas = st.lists(st.integers(0, 5), min_size=1, max_size=4, unique=True).map(tuple)


@pytest.mark.parametrize(
    ("before", "target", "after"),
    [
        (Assignment((1, 2, 3, 4)), (4, 2, 5, 3), Assignment((4, 2, 5, 3, 1), adding=(5,), removing=(1,))),
        (STABLE, (3, 1, 2), Assignment((3, 1, 2))),
        (IN_PROGRESS, (7, 8, 9), Assignment((7, 8, 9, 1, 2, 3), adding=(7, 8, 9), removing=(1, 2, 3))),
        (IN_PROGRESS, (1, 2, 3), STABLE),
        (STABLE, (3, 4, 2), Assignment((3, 4, 2, 1), adding=(4,), removing=(1,))),
    ],
    ids=["started", "reordered", "superseded", "cancelled", "overlapping"],
)
def test_reassigned_to(before: Assignment, target: tuple[int, ...], after: Assignment) -> None:
    assert before.reassigned_to(target) == after
    assert after.target == target
    assert after.reassigning == bool(after.adding or after.removing)


def test_cancelling_does_not_restore_the_replica_order() -> None:
    """Like Kafka, the assignment keeps only the order of the target."""
    in_progress = STABLE.reassigned_to((3, 4, 2))
    assert in_progress.reassigned_to(in_progress.origin) == Assignment((3, 2, 1))


def test_without_removes_the_replica_from_all_lists() -> None:
    assert IN_PROGRESS.without(4) == Assignment((5, 6, 1, 2, 3), adding=(5, 6), removing=(1, 2, 3))
    assert IN_PROGRESS.without(1) == Assignment((4, 5, 6, 2, 3), adding=(4, 5, 6), removing=(2, 3))


@pytest.mark.slow
@given(replicas, replicas, replicas)
def test_superseding_a_reassignment_keeps_the_origin(
    origin: tuple[int, ...], first: tuple[int, ...], second: tuple[int, ...]
) -> None:
    assert set(Assignment(origin).reassigned_to(first).reassigned_to(second).origin) == set(origin)
    assert Assignment(origin).reassigned_to(first).reassigned_to(second).target == second
