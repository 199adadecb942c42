"""Scenes: vectors whose inputs describe steps in prose. Each runs both in simulation and with a real ZooKeeper.

A vector's input keys select its scene. The scene returns the observed values under the vector's keys.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any

from kcontroller_chaos.conformance.scene import SETTINGS, Scene, Testbed
from pytest_kcontroller.cluster.base import ClusterSettings
from tests.fidelity.scenes import deletion, reassignment, sequences, unclean
from tests.fidelity.vectors import Vector

SceneFunction = Callable[[Scene, Mapping[str, Any]], Awaitable[dict[str, Any]]]

STUBS = 4
_FINDERS: Mapping[str, Callable[[Mapping[str, Any]], SceneFunction | None]] = {
    "integration_sequences": sequences.scene_of,
    "leader_election": unclean.scene_of,
    "deletion": deletion.scene_of,
    "reassignment": reassignment.scene_of,
    "alter_partition": lambda inputs: sequences.unclean_after_all_stopped if "steps" in inputs else None,
}
REBALANCING = {"auto.leader.rebalance.enable": True, "leader.imbalance.check.interval.seconds": 1}


def scene_of(vector: Vector) -> SceneFunction | None:
    """Returns the function that implements a vector, or None if the vector is not a known scene."""
    find = _FINDERS.get(vector.operation)
    return None if find is None or not isinstance(vector.inputs, Mapping) else find(vector.inputs)


def config_of(vector: Vector) -> Mapping[str, Any]:
    """Returns the node configuration that a vector's scene needs."""
    return REBALANCING if scene_of(vector) is sequences.rebalanced else {}


def settings_of(config: Mapping[str, Any]) -> ClusterSettings:
    return replace(SETTINGS, config=config)


def scene_action(vector: Vector) -> Callable[[Testbed], Awaitable[dict[str, Any]]]:
    """Returns a coroutine function that runs the vector's scene on a testbed."""
    run_scene = scene_of(vector)
    assert run_scene is not None

    async def action(testbed: Testbed) -> dict[str, Any]:
        scene = Scene(testbed, STUBS)
        try:
            await scene.start()
            return await run_scene(scene, vector.inputs)
        finally:
            await scene.stop()

    return action
