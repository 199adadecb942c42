"""Runs the `--noop-fault` check for many faults at once: a fault that was not injected must not be observed."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.injection import Injection
from kcontroller_chaos.runner.wrappers import Noop
from pytest_kcontroller.cluster.base import gather_all
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.fixtures.backends.base import Backend
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import within

CONCURRENCY = 5
"""How many faults are observed concurrently. The observations themselves load the machine."""
OBSERVE_S = 1.5
ROUNDS = 3
"""A machine that stalls makes probes fail just as a fault does. A wrong observation repeats in every round."""
SEVERE: Mapping[str, Mapping[str, Any]] = {"latency": {"delay_ms": 1500}}
"""A busy machine can cause the default delay without any fault, so use a larger one."""


def observed_without_injection(backend: Backend, faults: Sequence[type[Fault]]) -> list[str]:
    """Returns the faults that are wrongly observed on node 1 although they were not injected."""
    run = backend.run
    feed = run.feed()

    async def session_problem() -> str | None:
        """A busy machine may have expired the session; the node reconnects soon."""
        session = run.cluster.session(1)
        return None if session is not None and session.connected else "none"

    async def observed(fault: Fault) -> str | None:
        await run.cluster.wait_until("node 1 has a session", session_problem, timeout_s=scaled(30))
        session = run.cluster.session(1)
        on = Injection.begin(run.cluster, feed, run.clock, fault="none", node=1, duration_s=None, session=session)
        try:
            async with within(scaled(OBSERVE_S)):
                return f"{fault.kind}:{fault.mode}: {await Noop(fault).observe(on)}"
        except TimeoutError, EnvironmentFailure:  # EnvironmentFailure: the fault has no possible target
            return None

    async def observe_once(kinds: Sequence[type[Fault]]) -> dict[type[Fault], str]:
        results: list[str | None] = []
        for start in range(0, len(kinds), CONCURRENCY):
            batch = [kind(**SEVERE.get(kind.kind, {})) for kind in kinds[start : start + CONCURRENCY]]
            results += await gather_all([observed(fault) for fault in batch])
        return {kind: result for kind, result in zip(kinds, results, strict=True) if result is not None}

    async def observe_all() -> list[str]:
        following = asyncio.get_running_loop().create_task(feed.follow())
        try:
            found = await observe_once(faults)
            for _ in range(ROUNDS - 1):
                found = await observe_once(list(found))
            return list(found.values())
        finally:
            following.cancel()

    return backend.driver.call(observe_all())
