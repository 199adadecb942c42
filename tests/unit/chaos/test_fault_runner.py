"""A healing that may take long, as it starts something, does not hold up the end of a run."""

from __future__ import annotations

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

FIELDS = {"fault": "f", "fault_kind": "slow", "mode": None, "target": "node:0", "node": 0, "session": None}


@pytest.mark.parametrize("lasting", [True, False], ids=["while it lasts", "while it heals"])
def test_once_it_is_cancelled_a_healing_has_its_plain_time(monkeypatch: pytest.MonkeyPatch, lasting: bool) -> None:
    monkeypatch.setattr(fault_runner, "HEAL_S", 0.01)
    events: list[HistoryEvent] = []
    waiting = asyncio.Event()

    async def for_ever() -> None:
        waiting.set()
        await asyncio.Event().wait()

    class Slow(Fault):
        async def inject(self, on: Injection) -> None: ...

        async def observe(self, on: Injection) -> Evidence:
            return {}

        async def heal(self, on: Injection) -> None:
            await for_ever()

    async def cancelled() -> bool:
        on = cast(Injection, SimpleNamespace(fault="f"))
        one = fault_runner.FaultPlayer(events.append, Slow(), on, FIELDS, for_ever if lasting else None, heal_s=5)
        playing = asyncio.create_task(one.play())
        await waiting.wait()
        playing.cancel()
        await wait_done(playing)
        return playing.cancelled()

    assert asyncio.run(cancelled())
    assert isinstance(last := events[-1], FaultNotHealed)
    assert last.why == f"the run was ended, and healing took longer than {scaled(0.01):g} s"
