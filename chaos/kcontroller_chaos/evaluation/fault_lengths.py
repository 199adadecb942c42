"""Finds the faults whose length differs from what the campaign suggests, and so distorts the measured outages."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod, applied_faults
from kcontroller_chaos.catalogue.limits import OUTAGE_LIMITS
from kcontroller_chaos.catalogue.placement import GENERATED_ID_PREFIX
from kcontroller_chaos.evaluation.coverage import Plan
from kcontroller_chaos.evaluation.recovery import FaultRecord
from kcontroller_chaos.history.read import History
from pytest_kcontroller.utils.wording import abridge

SIMULATED = "simulated"
"""The version of ZooKeeper in the run.json of a simulated run."""
_MARGIN_US = 1_000_000
"""A fault may outlast its `duration_s` by this much without a note."""


class Overrun(NamedTuple):
    """A fault whose healing began late, because it waited until the fault was observed."""

    fault: FaultPeriod
    planned_us: int
    length_us: int

    def __str__(self) -> str:
        planned = f"its `duration_s` is {self.planned_us / 1e6:g} s"
        return f"{self.fault.name} lasted {self.length_us / 1e6:.1f} s, although {planned}"


def overruns(history: History, faults: Sequence[FaultRecord], plan: Plan | None) -> list[Overrun]:
    """Returns the listed and generated faults that outlasted their `duration_s` by more than a second."""
    if plan is None:
        return []
    observed_us = {fault.id: fault.observed_us for fault in faults if fault.observed_us is not None}
    found: dict[str, Overrun] = {}
    for fault in applied_faults(history):
        name = str(fault.fault)
        if name not in observed_us or name not in plan.durations_us:
            continue
        length_us = observed_us[name] - fault.applied_us
        if length_us > plan.durations_us[name] + _MARGIN_US:
            found.setdefault(name, Overrun(fault, plan.durations_us[name], length_us))
    return list(found.values())


def overrun_notes(found: Sequence[Overrun]) -> Iterator[str]:
    """Yields a note for each listed fault. No author chose the length of a generated one."""
    for overrun in found:
        if not str(overrun.fault.fault).startswith(GENERATED_ID_PREFIX):
            yield f"{overrun}, because healing waits until the fault is observed"


def restart_notes(history: History, run: Mapping[str, Any], plan: Plan | None) -> Iterator[str]:
    """Yields a note if a simulated run with a limit on outages restarted a node without keeping it down."""
    thresholds = run.get("thresholds") or {}
    has_limit = any(thresholds.get(name) is not None for name in OUTAGE_LIMITS)
    if plan is None or not has_limit or (run.get("versions") or {}).get("zookeeper") != SIMULATED:
        return
    names = dict.fromkeys(fault.name for fault in applied_faults(history) if _restarts_at_once(fault, plan))
    if names:
        yield (
            f"a simulated broker starts in no time, so the outages omit the start-up after {abridge(list(names))}; "
            "only `graceful_stop` with a `duration_s` keeps it down, so give that the length of your brokers' restart"
        )


def _restarts_at_once(fault: FaultPeriod, plan: Plan) -> bool:
    if fault.kind == "graceful_stop":
        return not plan.durations_us.get(str(fault.fault)) and fault.to_us - fault.applied_us < _MARGIN_US
    return fault.kind == "restart"
