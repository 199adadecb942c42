"""The errors with which controllers failed their failover."""

from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ControllerResigned


def failover_errors(history: History) -> frozenset[str]:
    return frozenset(event["failover_error"] for event in history.of(ControllerResigned) if event["failover_error"])
