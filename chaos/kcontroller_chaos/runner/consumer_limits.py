"""Extends the default time limits for faults that wait for a session: a consumer's in its group, or a broker's in a gate."""

from __future__ import annotations

from kcontroller_chaos.analysis.clients.applications.rejoining import longest_block_s
from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.keys import OVERTIME_S
from kcontroller_chaos.campaign.schedule import Schedule
from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.faults._reactions import EXPIRY_TIMEOUTS
from kcontroller_chaos.faults.graceful_stop import GracefulStop
from kcontroller_chaos.faults.kill import Kill
from kcontroller_chaos.workloads.command.workload import Command
from pytest_kcontroller.model.request_faults import FATAL
from pytest_kcontroller.model.workload_target import targets_of_copy


def is_consumer(spec: WorkloadSpec) -> bool:
    return isinstance(spec.workload, Command) and spec.workload.catches_up


def limit_after_kills_s(spec: WorkloadSpec, key: str, kills: int) -> float:
    """Returns a command's `ready_s` or `catch_up_s`. A limit that the campaign states is not extended."""
    limit_s: float = getattr(spec.workload, key)
    if key in spec.stated_keys or not is_consumer(spec):
        return limit_s
    return limit_s + longest_block_s(kills)


def overtime_s(campaign: Campaign, schedule: Schedule) -> float:
    """Returns the campaign's `overtime_s`. The default grows with each kill of a consumer, as healing waits for `ready`."""
    if campaign.overtime_s != OVERTIME_S:
        return campaign.overtime_s
    targets: set[str] = set()
    for spec in filter(is_consumer, schedule.workloads):
        for copy in range(spec.processes):
            targets.update(targets_of_copy(spec.id, copy))
    kills = sum(
        action.target in targets and action.kind in (Kill.kind, GracefulStop.kind) for action in schedule.actions
    )
    kills += sum(action.parameters.get("error") in FATAL for action in schedule.actions)  # each may end a consumer
    return OVERTIME_S + kills * longest_block_s(kills) + _lateness_s(campaign, schedule)


def _lateness_s(campaign: Campaign, schedule: Schedule) -> float:
    """In a gate, each listed fault may delay the rest of the schedule until a session has expired."""
    if schedule.timetable is None or not schedule.timetable.gate:
        return 0
    return len(campaign.faults) * EXPIRY_TIMEOUTS * campaign.cluster.session_timeout_ms / 1000
