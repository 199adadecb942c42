"""Simulated and real clusters reject an invalid call with the same message."""

from typing import Any

import pytest

from pytest_kcontroller.cluster.capabilities import HOLDS
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError, UsageError
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE
from tests.integration.cluster.conftest import on_sim_and_process

DEAD, ALIVE, UNKNOWN = 1, 0, 7
NO_NODE = "there is no node 7; there are: 0, 1"
METHODS = ("kill", "terminate", "stop_node", "restart", "pause", "resume", "hold", "session", "expire_session_server")
EXPECTED = {
    **{(name, UNKNOWN): (UsageError, NO_NODE) for name in METHODS},
    ("kill", DEAD): (UsageError, "node 1 is not running, so it cannot receive SIGKILL\n  -> restart it first"),
    ("terminate", DEAD): (UsageError, "node 1 is not running, so it cannot receive SIGTERM\n  -> restart it first"),
    ("stop_node", DEAD): (UsageError, "node 1 is not running, so it cannot receive SIGTERM\n  -> restart it first"),
    ("pause", DEAD): (UsageError, "node 1 is not running, so it cannot receive SIGSTOP\n  -> restart it first"),
    ("hold", DEAD): (EnvironmentFailure, "node 1 does not respond"),
    ("expire_session_server", DEAD): (EnvironmentFailure, "node 1 has no session to close"),
    ("restart", ALIVE): (UsageError, "node 0 is already running\n  -> stop or kill it first"),
}


async def call(cluster: Cluster, name: str, node: int) -> tuple[type, str] | None:
    """Returns the type and message of the error that the call raises."""
    try:
        if name == "session":
            cluster.session(node)
        elif name == "hold":
            await cluster.capability(HOLDS).hold(node, BEFORE_STATE_WRITE)
        else:
            await getattr(cluster, name)(node)
    except KControllerError as error:
        return type(error), str(error)
    return None


@pytest.mark.slow
@on_sim_and_process
def test_invalid_calls_raise_the_same_errors(on_backend: Any) -> None:
    found: dict[tuple[str, int], tuple[type, str] | None] = {}

    async def script(cluster: Cluster) -> None:
        await cluster.kill(DEAD)
        for name, node in EXPECTED:
            found[name, node] = await call(cluster, name, node)
        await cluster.resume(DEAD)  # allowed, so that a pause can be healed after a kill

    on_backend(script)
    assert found == EXPECTED
