"""The errors with which controllers failed their failover."""

from __future__ import annotations

from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ControllerResigned

FAILOVER_FAILED = "its failover failed"
"""The start of the reason that `Controller.elect` records when it resigns because its failover raised."""


def failover_errors(history: History) -> frozenset[str]:
    reasons = (str(event["reason"]) for event in history.of(ControllerResigned))
    return frozenset(reason.partition(": ")[2] for reason in reasons if reason.startswith(FAILOVER_FAILED))
