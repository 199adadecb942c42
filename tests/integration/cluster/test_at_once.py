"""Concurrent calls on a cluster."""

import asyncio

import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from tests.integration.cluster.conftest import LIMIT_S, OnBackend, on_sim_and_process
from tests.tools.tiers import exhaustive

BUILTIN_BACKENDS = [backends.simulated(), backends.backend("process"), exhaustive(backends.backend("docker"))]


@pytest.mark.slow
@pytest.mark.parametrize("on_backend", BUILTIN_BACKENDS, indirect=True, ids=lambda backend: backend.name)
def test_concurrent_add_node_calls_get_distinct_ids(on_backend: OnBackend) -> None:
    async def join(cluster: Cluster) -> None:
        assert sorted(await asyncio.gather(cluster.add_node(), cluster.add_node())) == [2, 3]
        await cluster.wait_until_converged(timeout_s=scaled(LIMIT_S))
        assert cluster.running == (0, 1, 2, 3)

    on_backend(join)


@pytest.mark.slow
@on_sim_and_process
def test_concurrent_launches_start_one_process(on_backend: OnBackend) -> None:
    async def launch(cluster: Cluster) -> None:
        await cluster.kill(1)
        both = await asyncio.gather(cluster.launch(1), cluster.launch(1), return_exceptions=True)
        (error,) = [each for each in both if each is not None]
        assert isinstance(error, UsageError)
        assert str(error).startswith("node 1 is already running")
        await cluster.wait_ready(1)

    on_backend(launch)
