"""Fixtures that run a script on every registered backend, in the way a campaign does."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.backends.run import Run
from kcontroller_chaos.history.rundir import RunDirectory
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import REPORTS, Capability
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.real import RunStart
from tests.tools.tiers import exhaustive

LIMIT_S = 60
JVM_SESSION_MS = 6000
"""On a busy machine, a shorter session of a Kafka broker expires while another JVM starts."""
RUN_S = 600.0
"""In real time."""


@dataclass(frozen=True)
class OnBackend:
    """Calls a script with a converged two-node cluster, then stops the cluster."""

    backend: backends.Backend
    out: Path
    zookeeper_image: str | None = None

    def __call__(self, script: Callable[[Cluster], Awaitable[None]], **settings: Any) -> None:
        module, start = self.backend.load(), RunStart.now()
        directory = RunDirectory.create(
            self.out, {"name": "test"}, 0, start, times=module.start_of(start), backend=self.backend.name
        )

        async def work(run: Run) -> None:
            await run.cluster.wait_until_converged(timeout_s=scaled(LIMIT_S))
            await script(run.cluster)

        wanted_ms = settings.pop("session_timeout_ms", 3000)
        if REPORTS in self.backend.lacks:
            wanted_ms = max(wanted_ms, JVM_SESSION_MS)
        cluster_settings = ClusterSettings(
            nodes=2, session_timeout_ms=wanted_ms, zookeeper_image=self.zookeeper_image, **settings
        )
        asyncio.run(module.execute(cluster_settings, directory, work, scaled(RUN_S)))


def on_those_with(needed: Iterable[Capability[object]]) -> pytest.MarkDecorator:
    """Parametrizes a test over the backends that have these capabilities. Docker and Kafka are exhaustive."""
    cases = [exhaustive(backend) if backend.requirement else backend for backend in backends.with_capabilities(needed)]
    return pytest.mark.parametrize("on_backend", cases, indirect=True, ids=lambda backend: backend.name)


on_sim_and_process = pytest.mark.parametrize(
    "on_backend", [backends.simulated(), backends.backend("process")], indirect=True, ids=lambda backend: backend.name
)
"""For a test of code that all real backends share."""


@pytest.fixture(params=backends.BACKENDS, ids=lambda backend: backend.name)
def on_backend(request: pytest.FixtureRequest, tmp_path: Path) -> OnBackend:
    image = request.getfixturevalue("in_containers") if request.param.containers else None
    return OnBackend(request.param, tmp_path, image)
