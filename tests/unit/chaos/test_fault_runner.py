"""A long heal timeout, as for a restart, does not delay the cancellation of a run."""

import asyncio
from types import SimpleNamespace
from typing import cast

import pytest

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.injection import Evidence, Injection
from kcontroller_chaos.runner import fault_runner
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import FaultNotHealed, HistoryEvent
from pytest_kcontroller.runtime.nursery import wait_done


@pytest.mark.parametrize("lasting", [True, False], ids=["while active", "while healing"])
def test_cancelled_run_heals_without_the_restart_allowance(monkeypatch: pytest.MonkeyPatch, lasting: bool) -> None:
    monkeypatch.setattr(fault_runner, "HEAL_TIMEOUT_S", 0.01)
    events: list[HistoryEvent] = []
    waiting = asyncio.Event()

    async def forever() -> None:
        waiting.set()
        await asyncio.Event().wait()

    class Slow(Fault):
        kind = "slow"
        ends_process = True

        async def inject(self, on: Injection) -> None: ...

        async def observe(self, on: Injection) -> Evidence:
            return {}

        async def heal(self, on: Injection) -> None:
            await forever()

    async def cancelled() -> bool:
        on = cast(Injection, SimpleNamespace(fault="f", node=0, session=1, cluster=None))
        runner = fault_runner.FaultRunner(events.append, Slow(), [on], "node:0")
        task = asyncio.create_task(runner.run(forever if lasting else None))
        await waiting.wait()
        task.cancel()
        await wait_done(task)
        return task.cancelled()

    assert asyncio.run(cancelled())
    assert isinstance(last := events[-1], FaultNotHealed)
    assert last.why == f"the run was cancelled, and healing took longer than {scaled(0.01):g} s"
