"""The `stall` fault, which blocks one of the controller's threads.

Evidence: the node records a waiting event or request.
"""

from dataclasses import dataclass

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._hold_points import WORKLOAD, HoldPointFault
from kcontroller_chaos.injection import KeyProblem, Placement, format_ids
from pytest_kcontroller.runtime.holds import CONTROLLER_EVENTS, SENDER, sender

ALL_BROKERS = -1


class Stall(HoldPointFault):
    """Blocks a controller thread when it takes its next work item. Pings, watches and the broker keep running."""

    kind = "stall"
    example = f"""\
[[faults]]
kind = "stall"
mode = "sender"
target = "controller"
at_s = 1
duration_s = 2
{WORKLOAD}"""
    targets_controller_only = True


class ControllerEvents(Stall):
    """Blocks the event thread (Kafka's `controller-event-thread`), so the controller makes no decisions."""

    mode = "controller-events"

    @property
    def hold_point(self) -> str:
        return CONTROLLER_EVENTS


@dataclass(frozen=True, slots=True, kw_only=True)
class Sender(Stall):
    """Blocks a sender (Kafka's `RequestSendThread`), so the controller's decisions do not reach the broker."""

    mode = "sender"

    broker: int = parameter(ALL_BROKERS, "the broker whose requests are blocked; -1 means all", least=ALL_BROKERS)

    def check_placement(self, at: Placement) -> KeyProblem | None:
        if self.broker not in (ALL_BROKERS, *at.all_ids):
            return (
                "broker",
                f"there is no node {self.broker}",
                f"use {format_ids(at.all_ids)}, or {ALL_BROKERS} for all",
            )
        return HoldPointFault.check_placement(self, at)

    @property
    def hold_point(self) -> str:
        return SENDER if self.broker == ALL_BROKERS else sender(self.broker)
