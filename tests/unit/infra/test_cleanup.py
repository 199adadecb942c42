"""`stop_all` stops every component and reports every failure."""

import asyncio

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.cleanup import Stop, stop_all


def stopper(name: str, stopped: list[str], failure: BaseException | None = None) -> Stop:
    async def end() -> None:
        stopped.append(name)
        if failure is not None:
            raise failure

    return end


def test_stops_all_and_reports_every_failure() -> None:
    stopped: list[str] = []
    failures = [EnvironmentFailure(f"{name} did not end") for name in ("node 0", "node 2", "ZooKeeper")]
    nodes = [stopper("0", stopped, failures[0]), stopper("1", stopped), stopper("2", stopped, failures[1])]
    with pytest.raises(EnvironmentFailure, match=r"^node 0 did not end\nnode 2 did not end\nZooKeeper did not end$"):
        asyncio.run(stop_all(nodes, [stopper("ZooKeeper", stopped, failures[2])], [stopper("directory", stopped)]))
    assert stopped == ["0", "1", "2", "ZooKeeper", "directory"]


@pytest.mark.parametrize("bug", [ZeroDivisionError(), asyncio.CancelledError()])
def test_bug_or_cancellation_takes_precedence(bug: BaseException) -> None:
    stopped: list[str] = []
    with pytest.raises(type(bug)):
        asyncio.run(stop_all([stopper("0", stopped, EnvironmentFailure("deaf")), stopper("1", stopped, bug)]))
    assert stopped == ["0", "1"]


def test_single_failure_is_raised_unchanged() -> None:
    failure = EnvironmentFailure("node 0 did not end", where="log")
    with pytest.raises(EnvironmentFailure) as raised:
        asyncio.run(stop_all([stopper("0", [], failure)], []))
    assert raised.value is failure
