"""Calls each plugin selector once at node start, so that a hanging one does not delay a recovery by its timeout."""

from collections.abc import Iterable, Mapping
from functools import partial

from pytest_kcontroller.controller.decide.selector_failure import SelectorFailure
from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model.cluster import Assignment
from pytest_kcontroller.model.election import BrokerTable, BrokerView, ElectionReason, PartitionView
from pytest_kcontroller.runtime.debugger import ignoring_breakpoints
from pytest_kcontroller.runtime.plugin_guard import CallAborted, CallTimeoutError, call_with_timeout

TOPIC = "__trial"
"""The topic of the dummy partition."""


def find_hanging(
    selectors: Mapping[ElectionReason, LeaderSelector], trusted: Iterable[type], *, limit_s: float
) -> dict[str, SelectorFailure]:
    """Returns, by name, the selectors that exceed `limit_s` of real time. Ignores results and exceptions."""
    hanging: dict[str, SelectorFailure] = {}
    for reason, selector in selectors.items():
        if type(selector) in trusted or selector.name in hanging:
            continue
        try:
            with ignoring_breakpoints():  # the author wants to see a real election
                call_with_timeout(limit_s, partial(_call, selector, reason))
        except CallTimeoutError as timeout:
            why = f"{timeout}, in the check at node start; the selector is disabled for all terms"
            hanging[selector.name] = SelectorFailure(why, reason, timeout.stack, _view(reason), timeout.limit_s)
    return hanging


def _call(selector: LeaderSelector, reason: ElectionReason) -> None:
    try:
        selector.select(_view(reason), reason)
    except CallAborted:
        raise
    except BaseException:  # noqa: BLE001 - a plugin may raise anything
        return


def _view(reason: ElectionReason) -> PartitionView:
    """Returns a typical partition for this election reason, on brokers 0, 1 and 2. A reassignment adds broker 3."""
    brokers = {broker: BrokerView(id=broker) for broker in range(4)}
    assignment = Assignment((0, 1, 2))
    leader = 0
    isr: tuple[int, ...] = (0, 1, 2)
    match reason:
        case ElectionReason.OFFLINE:
            del brokers[0]
        case ElectionReason.REASSIGNED:
            assignment = Assignment((1, 2, 3))
            isr = (0, 1, 2, 3)
        case ElectionReason.PREFERRED:
            leader = 1
        case ElectionReason.CONTROLLED_SHUTDOWN:
            brokers[0] = BrokerView(id=0, shutting_down=True)
    return PartitionView(
        topic=TOPIC,
        partition=0,
        assignment=assignment,
        leader=leader,
        isr=isr,
        leader_epoch=0,
        partition_epoch=0,
        controller_epoch=1,
        unclean_allowed=False,
        brokers=BrokerTable(brokers, {leader: 1}),
        previous_leader=leader,
    )
