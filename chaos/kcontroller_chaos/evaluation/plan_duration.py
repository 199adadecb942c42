"""Measures how long the `execute_plan` actions of a run took."""

from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import AdminInvoke, AdminOk

EXECUTE_PLAN = "execute_plan"


def plan_duration_s(history: History) -> float | None:
    """Returns the sum of the plans' durations, or None if there is no plan or one did not finish."""
    starts_us = [int(event["t_us"]) for event in history.of(AdminInvoke) if event["action"] == EXECUTE_PLAN]
    ends_us = [int(event["t_us"]) for event in history.of(AdminOk) if event["action"] == EXECUTE_PLAN]
    if not starts_us or len(ends_us) != len(starts_us):
        return None
    return round((sum(ends_us) - sum(starts_us)) / 1e6, 3)
