"""When each fault and each disruptive action of a test was active, and with which effects.

Checks take their excuses from these periods, and select them by their effects, not by a fault's name. A fault on a
workload excuses nothing about the cluster, so `attempts` and its subsets leave it out.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, fields
from functools import lru_cache
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.actions import Action, disruptive_actions
from kcontroller_chaos.analysis.intervals import FOREVER, Span, end_us, seconds
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, RECORD_SLACK_US
from kcontroller_chaos.effects import (
    CLIENT,
    ZOOKEEPER,
    Effect,
    Exit,
    LinkCut,
    LinkEffect,
    LinkReset,
    Pause,
    SessionEnd,
    ZooKeeperIsolation,
    ZooKeeperLag,
    decode_effect,
)
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.typed import FaultAskedLine
from pytest_kcontroller.model.history import (
    FaultApplied,
    FaultAsked,
    FaultHealed,
    FaultNotApplied,
    FaultObserved,
    FaultSkipped,
    TestAction,
)
from pytest_kcontroller.model.workload_target import is_workload_target
from pytest_kcontroller.utils.wording import abridge, inflect


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class FaultPeriod:
    """A fault or a test action. The times are those of its events, and FOREVER for a step that did not happen."""

    request: Event
    """The `fault.asked` or `test.action` event."""
    nodes: tuple[int, ...]
    effects: tuple[Effect, ...]
    declared: bool = True
    """False for a fault that declares no effects, and so may have any."""
    applied_us: int
    """When the injection ended, with or without success."""
    end_us: int
    """When it was healed, skipped or found not to apply."""
    to_us: int
    """`end_us`, or the end of the run if it never ended."""
    fired: bool = True
    """False if it was not applied, or was armed for an event that did not come."""
    evidence: Mapping[str, Any] | None = None
    """What the fault observed, or None."""

    @property
    def fault(self) -> str | None:
        """The id of a fault, or None for a test action."""
        return self.request.get("fault")

    @property
    def target(self) -> str | None:
        return self.request.get("target")

    @property
    def on_workload(self) -> bool:
        return is_workload_target(self.target)

    @property
    def asked_us(self) -> int:
        return int(self.request["t_us"])

    @property
    def certain(self) -> Span:
        """The period in which it was certainly in effect. It may end before it begins."""
        if self.fault is None:
            return self.applied_us + RECORD_SLACK_US, self.to_us
        slack_us = RECORD_SLACK_US if self.end_us < FOREVER else 0
        return self.applied_us, self.to_us - slack_us

    @property
    def possible(self) -> Span:
        """The period in which it may have been in effect."""
        return self.asked_us, self.to_us + (RECORD_SLACK_US if self.fault is None else 0)

    def effects_of[E: Effect](self, kind: type[E]) -> list[E]:
        return [effect for effect in self.effects if isinstance(effect, kind)]

    def has(self, *kinds: type[Effect]) -> bool:
        return any(isinstance(effect, kinds) for effect in self.effects)

    @property
    def affects_only_clients(self) -> bool:
        """Whether it leaves the nodes, the links between them and ZooKeeper alone."""
        if not self.effects:
            return False
        return all(isinstance(effect, LinkEffect) and effect.link == CLIENT for effect in self.effects)

    def cuts_off(self, node: int) -> bool:
        """Whether it leaves the node without responses from ZooKeeper."""
        return node in self.nodes and any(cut.link == ZOOKEEPER for cut in self.effects_of(LinkCut))

    def stops(self, node: int) -> bool:
        """Whether it keeps the node from leading, unlike latency or a cut between nodes."""
        return self.cuts_off(node) or (node in self.nodes and self.has(Pause, Exit, SessionEnd))

    def reaches(self, t_us: int, session_timeout_us: int) -> bool:
        """Whether it can have caused something at this time, directly or through a session's expiry."""
        return self.asked_us <= t_us <= self.end_us + AFTERMATH_TIMEOUTS * session_timeout_us

    @property
    def kind(self) -> str:
        """KIND or KIND:MODE of a fault, or the test's method. It is meant for display."""
        request = self.request
        if request.get("action"):
            return str(request["action"])
        return ":".join(filter(None, (request["fault_kind"], request.get("mode"))))

    @property
    def name(self) -> str:
        """Identifies it in the counts of waived obligations."""
        return f"{self.fault} ({self.kind})" if self.fault else f"the test's {self.kind}({self.request['arguments']})"

    def __str__(self) -> str:
        if self.fault is None:
            name = self.name
        else:
            nodes = ", ".join(map(str, self.nodes))
            target = f" on {inflect(len(self.nodes), 'node')} {nodes}" if nodes else ""
            if self.on_workload:
                target = f" on {self.target}"
            main_only = (self.request.get("parameters") or {}).get("processes") == "main"
            name = f"fault {self.fault} ({self.kind}{target}{', main process only' if main_only else ''})"
        if self.request.get("ends_process"):  # its healing is recorded only when the restarted node is ready
            return f"{name}, applied at {seconds(self.applied_us)}"
        until = f" to {seconds(self.to_us)}" if self.to_us > self.applied_us else ""
        return f"{name}, {seconds(self.applied_us)}{until}"


def fault_periods(history: History) -> list[FaultPeriod]:
    """Returns the faults that took effect and the disruptive test actions, by start."""
    return [period for period in attempts(history) if period.fired]


def applied_faults(history: History) -> list[FaultPeriod]:
    """Like `fault_periods`, without the test actions."""
    return [period for period in attempts(history) if period.fired and period.fault is not None]


@lru_cache(maxsize=1)  # every invariant reads the same history
def attempts(history: History) -> tuple[FaultPeriod, ...]:
    """Like `fault_periods`, with the faults that did not fire. A failed injection may have had a part of its effect."""
    return tuple(period for period in all_attempts(history) if not period.on_workload)


@lru_cache(maxsize=1)
def workload_faults(history: History) -> tuple[FaultPeriod, ...]:
    """Returns the faults that took effect on a workload."""
    return tuple(period for period in all_fault_periods(history) if period.on_workload)


def all_fault_periods(history: History) -> list[FaultPeriod]:
    """Like `fault_periods`, with the faults on workloads."""
    return [period for period in all_attempts(history) if period.fired]


@lru_cache(maxsize=1)
def all_attempts(history: History) -> tuple[FaultPeriod, ...]:
    """Like `attempts`, with the faults on workloads."""
    last_us = end_us(history)
    actions = (_of_action(action, last_us) for action in disruptive_actions(history.of(TestAction)))
    faults = (_of_fault(steps, last_us) for steps in _lifecycles(history))
    return tuple(sorted((*faults, *actions), key=lambda period: period.asked_us))


def describe_faults(history: History, from_us: int, to_us: int, since_us: int = -FOREVER) -> str:
    """Names the faults and test actions that were active in this period, or else the last one before it.

    Those that began before `since_us` belong to earlier tests of a shared cluster, and are left out.
    """
    faults = faults_behind(history, from_us, to_us, since_us)
    if not faults:
        return "before any fault of this test" if faults_behind(history, from_us, to_us) else "before any fault"
    names = abridge(list(dict.fromkeys(map(str, faults))), " and ", limit=3)
    return f"during {names}" if faults[0].to_us >= from_us else f"after {names}"


def faults_behind(history: History, from_us: int, to_us: int, since_us: int = -FOREVER) -> list[FaultPeriod]:
    """Returns what `describe_faults` names."""
    begun = [fault for fault in all_fault_periods(history) if since_us <= fault.asked_us <= to_us]
    active = [fault for fault in begun if fault.to_us >= from_us]
    return active if active or not begun else [max(begun, key=lambda fault: fault.to_us)]


def list_faults(history: History, since_us: int = -FOREVER) -> str:
    """Names the faults and test actions that were active from `since_us` on, for a failure whose time is not known."""
    faults = dict.fromkeys(str(fault) for fault in all_fault_periods(history) if fault.to_us >= since_us)
    return f"possible causes include {abridge(list(faults), ' and ', limit=3)}" if faults else "there was no fault"


def _of_action(action: Action, last_us: int) -> FaultPeriod:
    return FaultPeriod(
        request=action.event,
        nodes=action.nodes,
        effects=(action.effect,),
        applied_us=action.event["t_us"],
        end_us=action.end_us,
        to_us=last_us if action.end_us == FOREVER else action.end_us,
    )


class _Steps(NamedTuple):
    first: Event
    by_kind: dict[str, Event]

    def time_us(self, *kinds: str) -> int:
        return min((self.by_kind[kind]["t_us"] for kind in kinds if kind in self.by_kind), default=FOREVER)


def _lifecycles(history: History) -> Iterator[_Steps]:
    """Yields the events of each fault. A test may use one id several times."""
    current: dict[tuple[str, int | None], _Steps] = {}
    for event in history.of(FaultAsked, FaultApplied, FaultNotApplied, FaultObserved, FaultHealed, FaultSkipped):
        key = (event["fault"], event.get("node"))
        if event["kind"] == FaultAsked.kind and key in current:
            yield current.pop(key)
        steps = current.setdefault(key, _Steps(event, {}))
        steps.by_kind.setdefault(event["kind"], event)
    yield from current.values()


def _of_fault(steps: _Steps, last_us: int) -> FaultPeriod:
    request = steps.first
    nodes = request.get("nodes") or []
    if not nodes and request.get("node") is not None:
        nodes = [request["node"]]
    effects = _effects(request)
    ended_us = steps.time_us(FaultHealed.kind, FaultNotApplied.kind, FaultSkipped.kind)
    evidence = steps.by_kind.get(FaultObserved.kind, {}).get("evidence")
    return FaultPeriod(
        request=request,
        nodes=tuple(nodes),
        effects=tuple(_as_observed(effects or (), evidence or {})),
        declared=effects is not None,
        applied_us=steps.time_us(FaultApplied.kind, FaultNotApplied.kind, FaultSkipped.kind),
        end_us=ended_us,
        to_us=last_us if ended_us == FOREVER else ended_us,
        fired=FaultApplied.kind in steps.by_kind and FaultSkipped.kind not in steps.by_kind,
        evidence=evidence,
    )


def _as_observed(effects: Sequence[Effect], evidence: Mapping[str, Any]) -> Iterator[Effect]:
    """Completes the effects of a fault on a node's ZooKeeper server. Only the injection shows whether that server led."""
    for effect in effects:
        if isinstance(effect, ZooKeeperIsolation) and evidence.get("role") == "leader":
            yield ZooKeeperIsolation(servers="leader")
        else:
            yield effect
        if isinstance(effect, ZooKeeperLag) and evidence.get("moved"):
            yield LinkReset(link=ZOOKEEPER)


def _effects(request: FaultAskedLine | Event) -> Sequence[Effect] | None:
    """Returns the effects of a requested fault, or None if they are unknown.

    Runs before schema 5 store no effects. Their built-in faults get those that they declare today.
    """
    if "effects" in request:
        return None if request["effects"] is None else [decode_effect(entry) for entry in request["effects"]]
    from kcontroller_chaos.faults import kcontroller_faults  # a higher layer

    of_kind = [fault for fault in kcontroller_faults() if fault.kind == request.get("fault_kind")]
    if not of_kind:
        return None
    fault_class = next((fault for fault in of_kind if fault.mode == request.get("mode")), of_kind[0])
    stored = request.get("parameters") or {}
    try:
        parameters = {field.name: stored[field.name] for field in fields(fault_class) if field.name in stored}
        return fault_class(**parameters).declared_effects()
    except TypeError, ValueError:  # a plugin's fault, whose name a later release gave to a built-in one
        return None
