"""Draws the triggers of generated faults: crash points, and follow-ups that hit the recovery from an earlier fault."""

import math
import random  # noqa: TID251 - the type only; streams come from the runtime
from dataclasses import replace

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.targets import is_group
from kcontroller_chaos.catalogue.placement import RECOVERING, SAME
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._stopping import fits_stopping_node
from kcontroller_chaos.faults.drop_reply import DropReply
from kcontroller_chaos.faults.hold_request import HoldRequest
from kcontroller_chaos.faults.session_expiry import SessionExpiry
from pytest_kcontroller.model.workload_target import is_workload_target

AT_PHASE_SHARE = 0.7
"""The share of follow-ups that wait for a crash point, if the campaign has crash points. The others wait for a time."""
AFTER_S = (0.001, 1.0)
"""The range of a timed follow-up's delay after the recovery has begun."""
PAUSE_S = (0.005, 0.3)
"""The range of how long a node stays paused at a crash point, while other nodes and tools can act."""
MAX_WAIT_US = 4_000_000
"""The maximum wait for a crash point. It counts towards `max_concurrent` meanwhile."""
RECOVERY_US = 2_000_000
"""How long a follow-up waits for its crash point after the planned end of the earlier fault."""
EARLY_US = 400_000
"""How long before the earlier fault a follow-up's crash point is armed. An exported campaign's jitter keeps that order."""
KINDS_OF_STEP = {
    "step": 30,
    "startup": 7,
    "catch-up": 8,
    "failover": 44,
    "resignation": 10,
    "reconnection": 5,
    "shutdown": 8,
}
"""Roughly how many kinds of step each phase has. N is uniform up to that number, so each kind is equally likely."""
POINT_WEIGHTS = {"step": 12, "rare-write": 2, "rare-written": 2, "write": 2, "written": 1, "request": 1}
"""The points that wait for any work. The `rare-` ones favour the writes that a run has seldom seen."""
MEAN_WRITES = 2
"""The mean N of the points that count writes. N is geometrically distributed."""
MEAN_REQUESTS = 5
"""The same for the points that count requests."""
TO_CONTROLLER = ("AlterPartition", "ControlledShutdown")
CONTROLLER = "controller"
ANY = "any"


def fits_crash_point(fault: Fault | type[Fault]) -> bool:
    """Whether the fault can wait for a node's step. A `may_miss` fault already waits for an event."""
    return not fault.on_zookeeper and not fault.may_miss


def needs_controller(fault: Fault) -> bool:
    """Whether the fault would miss on any other node."""
    waits_for_request = isinstance(fault, DropReply | HoldRequest) and fault.request in TO_CONTROLLER
    return fault.targets_controller_only or waits_for_request


def at_crash_point(action: Action, end_us: int, draw: random.Random) -> Action:
    """Makes a timed fault wait for a crash point, from its time on. It is planned to end by `end_us`."""
    (point,) = draw.choices(list(POINT_WEIGHTS), list(POINT_WEIGHTS.values()))
    target = str(action.target)
    if not _fault(action).targets_controller_only:
        seldom = point != "request" and target != CONTROLLER  # only the controller has much to do in ZooKeeper
        target = ANY if is_group(target) or seldom else draw.choice((ANY, target))
    return _armed(replace(action, target=target), point, MAX_WAIT_US, end_us, draw)


def needs_recovery(action: Action) -> bool:
    """Whether the fault sends a node through a phase that a follow-up can hit."""
    return not is_workload_target(action.target) and bool(_phases_after(action))


def follow_up(
    earlier: Action, action: Action, end_us: int, draw: random.Random, *, crash_points: bool, session_timeout_ms: int
) -> Action:
    """Makes the timed fault `action` hit the recovery from `earlier`: on the same node, or on the new controller.

    `action` has the time at which `earlier` is planned to begin.
    """
    fault = _fault(action)
    phases = _phases_after(earlier)
    if not _reaches_phases(earlier, session_timeout_ms):
        phases = []
    elif fault.targets_controller_only:
        phases = [phase for phase in phases if phase == "failover"]
    elif not fits_stopping_node(fault):
        phases = [phase for phase in phases if phase != "shutdown"]
    if phases and crash_points and fits_crash_point(fault) and draw.random() < AT_PHASE_SHARE:
        early = replace(action, target=ANY, at_us=max(0, (action.at_us or 0) - EARLY_US))
        wait_us = EARLY_US + (earlier.within_us or 0) + earlier.after_us + (earlier.duration_us or 0) + RECOVERY_US
        return _armed(early, draw.choice(phases), wait_us, end_us, draw)
    if not fault.on_zookeeper:
        to_controller = fault.targets_controller_only or ("failover" in phases and draw.random() < 0.5)
        action = replace(action, target=CONTROLLER if to_controller else SAME)
    return replace(action, at_us=None, when=f"{RECOVERING}:{earlier.id}", after_us=log_uniform_us(draw, AFTER_S))


def _phases_after(action: Action) -> list[str]:
    """Returns the phases that this fault is likely to send a node through."""
    fault = _fault(action)
    phases: list[str] = []
    if fault.ends_process:
        phases += ["startup", "catch-up", *(["shutdown"] * 2 if 0 in fault.exit_statuses else [])]
    elif fault.ends_session:
        phases += ["reconnection", "catch-up"]
    elif fault.targets_controller_only and not fault.may_miss:
        phases += ["resignation"]
    if phases and action.target in (CONTROLLER, ANY):
        phases += ["failover"] * 2
    return phases


def _reaches_phases(action: Action, session_timeout_ms: int) -> bool:
    """Returns False for a fault that only silences a node, and too briefly to end its session."""
    fault = _fault(action)
    silences = fault.ends_session and not fault.ends_process and not isinstance(fault, SessionExpiry)
    return not silences or (action.duration_us or 0) > session_timeout_ms * 1000


def _armed(action: Action, point: str, wait_us: int, end_us: int, draw: random.Random) -> Action:
    if point in KINDS_OF_STEP:
        count = draw.randint(1, KINDS_OF_STEP[point])
    else:
        mean = MEAN_REQUESTS if point == "request" else MEAN_WRITES
        count = 1 + int(math.log(1 - draw.random()) / math.log(1 - 1 / mean))
    pause_us = log_uniform_us(draw, PAUSE_S)
    left_us = max(0, end_us - (action.at_us or 0) - (action.duration_us or 0) - pause_us)
    return replace(action, when=f"{point}:{count}", pause_us=pause_us, within_us=min(left_us, wait_us))


def _fault(action: Action) -> Fault:
    assert isinstance(action.definition, Fault)
    return action.definition


def log_uniform_us(draw: random.Random, limits_s: tuple[float, float]) -> int:
    return round(1e6 * math.exp(draw.uniform(*map(math.log, limits_s))))
