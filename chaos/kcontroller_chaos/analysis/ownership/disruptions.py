"""The periods in which a fault, or an action of a test, disrupts the system."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.analysis.ownership.znodes import end_us
from kcontroller_chaos.history.fault_kinds import builtin_kind
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.cluster.contract import ZOOKEEPER
from pytest_kcontroller.model.history import FaultApplied, FaultAsked, FaultEvent, FaultHealed, FaultSkipped, TestAction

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
_CUTS = {
    *("disconnect", "zombie_session", "session_expiry:natural"),
    *("net.cut:zookeeper", "partition:zookeeper", "partition:all", "timeout:zookeeper"),
}
"""What leaves a node without responses from ZooKeeper, as KIND or KIND:MODE."""
_STOPS = {
    *("pause", "kill", "stop", "graceful_stop", "bounce", "restart", "disk_wipe"),
    *("session_expiry", "expire_session", "expiry_storm"),
}
"""What else certainly keeps a node from leading."""
_SLACK_US = 100_000
"""How long after its record a test action can take effect, and how long before its record a healing can."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Disruption:
    """A fault or test action. The times are those of its records; `healed` is false if it outlasts the run.

    `kind` is the fault's kind or the test's method. A test action on a link to ZooKeeper has the mode `zookeeper`.
    """

    name: str
    fault: str | None
    """The id of a fault, or None for a test action."""
    kind: str
    mode: str | None
    nodes: tuple[int, ...]
    parameters: Mapping[str, Any]
    asked_us: int
    applied_us: int
    to_us: int
    healed: bool
    ends_process: bool = False
    """Whether `to_us` is when the restarted node was ready, which can be long after the restart."""

    @property
    def certain(self) -> tuple[int, int]:
        """The period in which it was certainly in effect. It may end before it begins."""
        if self.fault is None:
            return self.applied_us + _SLACK_US, self.to_us
        return self.applied_us, self.to_us - _SLACK_US * self.healed

    @property
    def possible(self) -> tuple[int, int]:
        """The period in which it may have been in effect."""
        return self.asked_us, self.to_us + (_SLACK_US if self.fault is None else 0)

    def cuts_off(self, node: int) -> bool:
        """Whether it cuts the node off from ZooKeeper."""
        return node in self.nodes and bool({self.kind, f"{self.kind}:{self.mode}"} & _CUTS)

    def stops(self, node: int) -> bool:
        """Whether it keeps the node from leading, unlike latency or a cut between nodes."""
        return self.cuts_off(node) or (node in self.nodes and self.kind in _STOPS)

    def __str__(self) -> str:
        if self.ends_process:
            return f"{self.name}, applied at {seconds(self.applied_us)}"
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
        if _steps(history, FaultSkipped, applied):
            continue  # it was armed, but never fired
        asked = next(reversed(_steps(history, FaultAsked, applied)), applied)
        healed = _steps(history, FaultHealed, applied)
        nodes = tuple(asked.get("nodes") or (() if applied["node"] is None else (applied["node"],)))
        kind = ":".join(filter(None, (applied["fault_kind"], applied["mode"])))
        target = f" on node{'s' if len(nodes) > 1 else ''} {', '.join(map(str, nodes))}" if nodes else ""
        parameters: Mapping[str, Any] = asked.get("parameters") or {}
        if parameters.get("processes") == "main":
            target += ", main process only"
        yield Disruption(
            name=f"fault {fault} ({kind}{target})",
            fault=fault,
            kind=builtin_kind(asked),
            mode=applied["mode"],
            nodes=nodes,
            parameters=parameters,
            asked_us=int(asked["t_us"]),
            applied_us=applied_us,
            to_us=int(healed[0]["t_us"]) if healed else last_us,
            healed=bool(healed),
            ends_process=bool(asked.get("ends_process")),
        )


def _steps(history: History, step: type[FaultEvent], of: Event) -> list[Event]:
    return [one for one in history.of(step) if one["fault"] == of["fault"] and one.get("node") == of.get("node")]


def _test_actions(history: History) -> Iterator[Disruption]:
    actions, last_us = history.of(TestAction), end_us(history)
    for index, action in enumerate(actions):
        if (enders := _ENDED_BY.get(action["action"])) is None:
            continue
        t_us, (targets, keywords) = int(action["t_us"]), _arguments(action["arguments"])
        ends = [e for e in actions[index + 1 :] if e["action"] in enders and _arguments(e["arguments"])[0] <= targets]
        yield Disruption(
            name=f"the test's {action['action']}({action['arguments']})",
            fault=None,
            kind=action["action"],
            mode=ZOOKEEPER if ZOOKEEPER in targets else None,
            nodes=tuple(sorted(int(target) for target in targets if target.isdigit())),
            parameters=keywords,
            asked_us=t_us,
            applied_us=t_us,
            to_us=int(ends[0]["t_us"]) if ends else last_us if enders else t_us,
            healed=bool(ends) or not enders,
        )


def _arguments(text: str) -> tuple[set[str], dict[str, str]]:
    """Splits the recorded arguments of a test action into positional and keyword arguments."""
    parts = [part.partition("=") for part in text.split(", ") if part]
    return {name for name, equals, _ in parts if not equals}, {name: value for name, equals, value in parts if equals}
