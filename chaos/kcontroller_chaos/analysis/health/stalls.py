"""When the host stalled. That time does not count towards a deadline (docs/verdicts.md, Trouble of the host)."""

from __future__ import annotations

from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Slowdown, Stretches, merged
from kcontroller_chaos.effects import ZooKeeperDown, ZooKeeperLag
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import HostStalled

CAUSE = "a stall of the host"


def unstalled(history: History) -> Stretches:
    """Returns all time, with a standstill for each stall. ZooKeeper's silence during a fault on it is no stall."""
    outages = [
        one for one in attempts(history) if one.has(ZooKeeperDown, ZooKeeperLag) or not (one.nodes or one.declared)
    ]
    stalls = merged(
        (event["since_us"], event["until_us"])
        for event in history.of(HostStalled)
        if event["part"] != "zookeeper"
        or not any(one.asked_us <= event["until_us"] and event["since_us"] <= one.end_us for one in outages)
    )
    return Stretches(ALWAYS.spans, tuple(Slowdown(*stall, FOREVER, CAUSE) for stall in stalls))
