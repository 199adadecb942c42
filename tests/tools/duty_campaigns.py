"""Builds campaigns with two controller changes, and bugs that skip a controller's duty between them."""

from collections.abc import Callable
from typing import Any

import pytest

from pytest_kcontroller.controller.term import Term

Bug = Callable[[pytest.MonkeyPatch], None]
CAMPAIGN = """
[campaign]
name = "duties"
duration_s = 14

[cluster]
nodes = 4
session_timeout_ms = 1000
{cluster}

[[topics]]
name = "orders"
replicas = [[1, 2], [2, 1]]

[[topics]]
name = "other"
replicas = [[3, 0]]
"""
REBALANCE = 'config = { "auto.leader.rebalance.enable" = true, "leader.imbalance.check.interval.seconds" = %d }'


def fault_section(kind: str, target: str, at_s: float, duration_s: float | None = None) -> str:
    duration = "" if duration_s is None else f"duration_s = {duration_s}\n"
    return f'[[faults]]\nkind = "{kind}"\ntarget = "{target}"\nat_s = {at_s}\n{duration}'


def admin(action: str, keys: str = "", topic: str = "orders") -> str:
    return f'[[workload]]\nkind = "admin"\naction = "{action}"\nat_s = 6\ntopic = "{topic}"\n{keys}\n'


FAILOVERS = fault_section("depose", "controller", 0.5) + fault_section("depose", "controller", 12)


def skipped(owner: object, name: str = "process", result: Callable[..., Any] = lambda *_: None) -> Bug:
    """Returns a bug that skips an async function from the first of the FAILOVERS to the last."""

    def inject(monkeypatch: pytest.MonkeyPatch) -> None:
        original = getattr(owner, name)

        async def buggy(*args: Any, **keywords: Any) -> Any:
            term = next(one for one in args if isinstance(one, Term))
            stopped = term.context.epoch > 1 and term.runtime.clock.now_us() < 12_000_000
            return result(*args) if stopped else await original(*args, **keywords)

        monkeypatch.setattr(owner, name, buggy)

    return inject
