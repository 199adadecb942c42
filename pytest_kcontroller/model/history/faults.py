"""The events in the lifecycle of a fault, recorded by the engine or the test that injects it."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Annotated, Any, ClassVar

from pytest_kcontroller.model.history.engine import EngineEvent
from pytest_kcontroller.model.history.event import NO_FOCUS, About, Focus, event
from pytest_kcontroller.model.history.fields import Fault, MaybeSession, Mode, Node, Why
from pytest_kcontroller.model.workload_target import is_workload_target

FaultKind = Annotated[str, About("the fault kind, such as kill or partition")]
Target = Annotated[str | None, About("the target as written in the campaign")]
AffectedNode = Annotated[int | None, About("the affected node; null if there are several or none")]


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultEvent(EngineEvent):
    """Base class of the fault lifecycle events, with their common fields and description."""

    fault: Fault
    fault_kind: FaultKind
    mode: Mode
    target: Target
    node: AffectedNode
    session: MaybeSession
    stage: ClassVar[str]

    def describe(self, focus: Focus = NO_FOCUS) -> str:
        name = f"{self.fault} ({self.fault_kind}{f':{self.mode}' if self.mode else ''}"
        if is_workload_target(self.target):
            name += f" on {self.target}"
        name += f" on node {self.node})" if self.node is not None else ")"
        why = getattr(self, "why", None)
        return f"fault {name}: {self.stage}" + (f", {why}" if why else "")


@event
class FaultAsked(FaultEvent):
    """The fault's trigger fired, and the fault is about to be injected."""

    kind = "fault.asked"
    stage = "asked"
    nodes: Annotated[list[int], About("the affected nodes")]
    sessions: Annotated[list[str], About("the sessions of these nodes at that time")]
    zxid: Annotated[int, About("the newest transaction in ZooKeeper's log at that time; 0 if there is none")]
    ends_process: Annotated[bool, About("whether the fault may terminate the processes of these nodes")]
    statuses: Annotated[
        list[int], About("the exit statuses that the fault may cause (-9 is SIGKILL); empty allows any")
    ]
    parameters: Annotated[Mapping[str, Any], About("the fault's parameters, such as `delay_ms`")]
    effects: Annotated[
        list[dict[str, Any]] | None, About("the effects that the fault declares; null if it declares none")
    ] = None


@event
class FaultApplied(FaultEvent):
    """The fault was injected."""

    kind = "fault.applied"
    stage = "applied"


@event
class FaultObserved(FaultEvent):
    """The fault's effect was confirmed, independently of the mechanism that injected it."""

    kind = "fault.observed"
    stage = "observed"
    evidence: Annotated[dict[str, Any], About("the observed effect; `t_us` is when it was observed")]


@event
class FaultHealed(FaultEvent):
    """The fault was healed."""

    kind = "fault.healed"
    stage = "healed"


@event
class FaultNotApplied(FaultEvent):
    """The fault could not be injected."""

    kind = "fault.not-applied"
    stage = "not applied"
    why: Why


@event
class FaultNotObserved(FaultEvent):
    """No evidence of the fault's effect appeared in time."""

    kind = "fault.not-observed"
    stage = "not observed"
    why: Why


@event
class FaultNotLasting(FaultEvent):
    """The fault took effect, but something else had already reverted it when it was due to be healed."""

    kind = "fault.not-lasting"
    stage = "not lasting"
    why: Why


@event
class FaultNotHealed(FaultEvent):
    """The fault could not be healed."""

    kind = "fault.not-healed"
    stage = "not healed"
    why: Why


@event
class CrashPointReached(EngineEvent):
    """A node is frozen at a crash point that counts kinds of step. It continues when the fault has been applied."""

    kind = "crash-point.reached"
    text = "fault {fault}: node {node} is frozen in the phase {phase}, {step}"
    fault: Fault
    node: Node
    phase: Annotated[str, About("the phase of the node's life, such as startup, failover or steady")]
    step: Annotated[str, About("the kind of step, such as `before sending LeaderAndIsr`")]


@event
class RecoveryInterrupted(EngineEvent):
    """A later fault hits a node that is still recovering from this fault, or still shutting down for it."""

    kind = "recovery.interrupted"
    text = "fault {fault}: {by} interrupts it on node {node}"
    fault: Fault
    node: Node
    by: Annotated[str, About("the id of the later fault")]


@event
class LinkNote(EngineEvent):
    """A fault on the links of a user's program may not have affected the nodes' traffic. This is not a failure."""

    kind = "link.note"
    text = "fault {fault}: {why}"
    fault: Fault
    why: Why


@event
class FaultSkipped(FaultEvent):
    """An `if_possible` fault, such as a generated one, had no target and was withdrawn. This is not a failure."""

    kind = "fault.skipped"
    stage = "skipped"
    why: Why
