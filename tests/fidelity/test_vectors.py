"""Runs every vector in tests/data/vectors.json and generated.json (or --kc-vectors) through the real code."""

from dataclasses import replace

import pytest

from tests.fidelity.evaluation import observe, problems, unknown_key_errors
from tests.fidelity.vectors import Vector
from tests.tools.corrupt import changed, places


@pytest.mark.simulated
def test_vector(vector: Vector) -> None:
    """The result matches the vector, and altering any expected value causes a mismatch."""
    assert unknown_key_errors(vector) == []
    observed = observe(vector)
    assert problems(vector, observed) == []
    others = {place: replace(vector, expected=changed(vector.expected, place)) for place in places(vector.expected)}
    assert [place for place, other in others.items() if not problems(other, observed)] == []
