"""Extends a run's time limit for what it waits for: its applications, and in a gate the sessions of its brokers."""

from kcontroller_chaos.analysis.clients.applications.consumers import RESTARTS
from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US, GROUP_SESSION_US
from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.keys import OVERTIME_S
from kcontroller_chaos.campaign.schedule import Schedule
from kcontroller_chaos.faults._reactions import EXPIRY_TIMEOUTS
from kcontroller_chaos.workloads.command.workload import Command
from pytest_kcontroller.model.request_faults import FATAL
from pytest_kcontroller.model.workload_target import is_workload_target

ENDING_S = 45
"""What the waits for applications leave of the limit, to stop them and to read the logs."""


def overtime_s(campaign: Campaign, schedule: Schedule) -> float:
    """Returns the campaign's `overtime_s`, and the time for its applications. The default grows with each restart."""
    commands = [spec.workload for spec in schedule.workloads if isinstance(spec.workload, Command)]
    catch_up_s = wait_s = 0.0
    if commands and campaign.program is None:
        catch_up_s = max(command.catch_up_s for command in commands)
        wait_s = AFTER_HEALING_US / 1e6 + catch_up_s + ENDING_S
    if campaign.overtime_s != OVERTIME_S:
        return campaign.overtime_s + wait_s

    actions = schedule.actions if wait_s else ()
    restarts = sum(is_workload_target(action.target) and action.kind in RESTARTS for action in actions)
    restarts += sum(action.parameters.get("error") in FATAL for action in actions)  # each may end a process
    restart_s = 2 * GROUP_SESSION_US / 1e6 + catch_up_s
    return OVERTIME_S + wait_s + restarts * restart_s + _lateness_s(campaign, schedule)


def _lateness_s(campaign: Campaign, schedule: Schedule) -> float:
    """In a gate, each listed fault may delay the rest of the schedule until a session has expired."""
    if schedule.timetable is None or not schedule.timetable.gate:
        return 0
    return len(campaign.faults) * EXPIRY_TIMEOUTS * campaign.cluster.session_timeout_ms / 1000
