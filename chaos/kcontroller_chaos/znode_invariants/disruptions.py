"""The periods in which a fault, or an action of a test, disrupts the system."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.invariant import seconds
from kcontroller_chaos.znode_invariants.znodes import end_us
from pytest_kcontroller.cluster.contract import ZOOKEEPER
from pytest_kcontroller.model.history import FaultApplied, FaultAsked, FaultHealed, FaultSkipped, TestAction

_ENDED_BY = {
    "pause": ("resume", "kill", "stop", "restart"),
    "kill": ("restart",),
    "stop": ("restart",),
    "net.cut": ("net.heal",),
    "net.slow": ("net.heal",),
    "restart": (),
    "expire_session": (),
    "net.reset": (),
}
"""Maps each disruptive test action to the actions that end it. An action without any is instantaneous."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Disruption:
    """A fault or test action. It took effect between `asked_us` and `applied_us`, and was over by `to_us`.

    `kind` is the fault's kind or the test's method. A test action on a link to ZooKeeper has the mode `zookeeper`.
    """

    name: str
    kind: str
    mode: str | None
    nodes: tuple[int, ...]
    parameters: Mapping[str, Any]
    asked_us: int
    applied_us: int
    to_us: int

    def __str__(self) -> str:
        until = f" to {seconds(self.to_us)}" if self.to_us > self.applied_us else ""
        return f"{self.name}, {seconds(self.applied_us)}{until}"


@lru_cache(maxsize=1)
def disruptions(history: History) -> tuple[Disruption, ...]:
    """Returns the applied faults and the disruptive test actions, by start."""
    return tuple(sorted((*_faults(history), *_test_actions(history)), key=lambda one: one.asked_us))


def describe_faults(history: History, from_us: int, to_us: int) -> str:
    """Names the disruptions that were active in this period, or else the last one before it."""
    begun = [one for one in disruptions(history) if one.asked_us <= to_us]
    if active := [str(one) for one in begun if one.to_us >= from_us]:
        return f"during {' and '.join(active[:3])}" + (f" and {len(active) - 3} more" if len(active) > 3 else "")
    return f"after {max(begun, key=lambda one: one.to_us)}" if begun else "before any fault"


def _faults(history: History) -> Iterator[Disruption]:
    last_us = end_us(history)
    for applied in history.of(FaultApplied):
        fault, applied_us = applied["fault"], int(applied["t_us"])
        requests = [one for one in history.of(FaultAsked) if one["fault"] == fault and one["t_us"] <= applied_us]
        asked = requests[-1] if requests else applied
        ends = (*history.of(FaultHealed), *history.of(FaultSkipped))
        nodes = tuple(asked.get("nodes") or (() if applied["node"] is None else (applied["node"],)))
        kind = ":".join(filter(None, (applied["fault_kind"], applied["mode"])))
        target = f" on node{'s' if len(nodes) > 1 else ''} {', '.join(map(str, nodes))}" if nodes else ""
        yield Disruption(
            name=f"fault {fault} ({kind}{target})",
            kind=applied["fault_kind"],
            mode=applied["mode"],
            nodes=nodes,
            parameters=asked.get("parameters") or {},
            asked_us=int(asked["t_us"]),
            applied_us=applied_us,
            to_us=min((e["t_us"] for e in ends if e["fault"] == fault and e["t_us"] >= applied_us), default=last_us),
        )


def _test_actions(history: History) -> Iterator[Disruption]:
    actions, last_us = history.of(TestAction), end_us(history)
    for index, action in enumerate(actions):
        if (enders := _ENDED_BY.get(action["action"])) is None:
            continue
        t_us, (targets, keywords) = int(action["t_us"]), _arguments(action["arguments"])
        ends = (e for e in actions[index + 1 :] if e["action"] in enders and _arguments(e["arguments"])[0] <= targets)
        yield Disruption(
            name=f"the test's {action['action']}({action['arguments']})",
            kind=action["action"],
            mode=ZOOKEEPER if ZOOKEEPER in targets else None,
            nodes=tuple(sorted(int(target) for target in targets if target.isdigit())),
            parameters=keywords,
            asked_us=t_us,
            applied_us=t_us,
            to_us=next((int(end["t_us"]) for end in ends), last_us) if enders else t_us,
        )


def _arguments(text: str) -> tuple[set[str], dict[str, str]]:
    """Splits the recorded arguments of a test action into positional and keyword arguments."""
    parts = [part.partition("=") for part in text.split(", ") if part]
    return {name for name, equals, _ in parts if not equals}, {name: value for name, equals, value in parts if equals}
