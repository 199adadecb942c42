"""Selects the vectors to run, and compares the controller's results with them."""

import tempfile
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

from kcontroller_chaos.conformance.simulated import run_simulated
from tests.fidelity.explained import adjusted_expected
from tests.fidelity.operations import OPERATIONS, candidacy
from tests.fidelity.scenes import config_of, scene_action, scene_of, settings_of
from tests.fidelity.vectors import Vector, differences, known_keys, shared, unknown_keys

TOOL = "it tests what a Kafka command-line tool checks or computes before contacting the controller"


SCENE_KEYS: Mapping[str, frozenset[str]] = {
    "deletion": frozenset({"sequence", "state", "down", "request"}),
    "reassignment": frozenset({"start", "znode", "zk", "api", "first", "request"}),
    "integration_sequences": frozenset({"assignment", "event", "steps", "rounds", "preferred", "topic_znode"}),
}
"""A vector that has one of these input keys is a scene."""


@cache
def _known() -> Mapping[str, frozenset[str]]:
    return known_keys(shared())


def why_not_run(vector: Vector) -> str | None:
    """Returns the reason why a vector cannot run, or None if it can."""
    if vector.operation not in OPERATIONS:
        return f"unknown operation {vector.operation}; expected one of {', '.join(sorted(OPERATIONS))}"
    inputs: Any = vector.inputs if isinstance(vector.inputs, Mapping) else {}
    if any("produce" in step for step in inputs.get("steps", ())) and scene_of(vector) is None:
        return "no scene implements its steps"
    if vector.operation == "reassignment" and ("proposed" in inputs or "version" in inputs):
        return TOOL
    if SCENE_KEYS.get(vector.operation, frozenset()) & inputs.keys() and scene_of(vector) is None:
        return "no scene implements its steps"
    if vector.operation == "controller_epoch_and_election" and not candidacy.is_supported(inputs):
        return "its event is not implemented"
    return None


def observe(vector: Vector) -> Any:
    """Runs a vector's inputs and returns the observed values. Scenes run in simulation."""
    if scene_of(vector) is not None:
        with tempfile.TemporaryDirectory() as directory:
            return run_simulated(scene_action(vector), Path(directory), settings_of(config_of(vector)))
    observer = OPERATIONS[vector.operation]
    assert observer is not None
    return observer(vector)


def unknown_key_errors(vector: Vector) -> list[str]:
    """Returns an error message for each key that would be ignored."""
    keys = unknown_keys(vector, _known())
    return [f"unknown key {key!r}: no {vector.operation} vector has it, so it would be ignored" for key in keys]


def problems(vector: Vector, observed: Any) -> list[str]:
    """Returns a message for each unexplained difference from Kafka's result."""
    return differences(adjusted_expected(vector, observed), observed)
