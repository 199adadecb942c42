"""Runs the scenes in sequence on one cluster with real processes and ZooKeeper."""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.conformance.real import run_real
from kcontroller_chaos.conformance.scene import Scene, Testbed
from tests.fidelity.evaluation import problems, why_not_run
from tests.fidelity.scenes import REBALANCING, STUBS, config_of, scene_of, settings_of
from tests.fidelity.scenes.helpers import start_all_stubs
from tests.fidelity.vectors import Vector, shared


async def _run_scenes(testbed: Testbed, vectors: Sequence[Vector]) -> dict[str, list[str]]:
    """Returns the differences of each failing vector. The vectors share brokers but use separate topics."""
    found: dict[str, list[str]] = {}
    scene = Scene(testbed, STUBS)
    try:
        await scene.start()
        for vector in vectors:
            run_scene = scene_of(vector)
            assert run_scene is not None
            if wrong := problems(vector, await run_scene(scene, vector.inputs)):
                found[vector.id] = wrong
            await start_all_stubs(scene)
    finally:
        await scene.stop()
    return found


@pytest.mark.exhaustive
@pytest.mark.parametrize("config", [{}, REBALANCING], ids=["plain", "rebalancing"])
def test_scenes_on_a_real_zookeeper(config: Mapping[str, Any], tmp_path: Path) -> None:
    scenes = [v for v in shared() if why_not_run(v) is None and scene_of(v) is not None and config_of(v) == config]
    assert scenes
    assert asyncio.run(run_real(lambda testbed: _run_scenes(testbed, scenes), tmp_path, settings_of(config))) == {}
