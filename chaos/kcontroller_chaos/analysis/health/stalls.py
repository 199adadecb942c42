"""When the host stalled. That time does not count towards a deadline (docs/4-internals/verdicts.md, Trouble of the host)."""

from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Slowdown, Stretches, merged
from kcontroller_chaos.effects import ZooKeeperDown, ZooKeeperLag
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import HostStalled

CAUSE = "a stall of the host"


def unstalled(history: History) -> Stretches:
    """Returns all time, with a standstill for each stall. ZooKeeper's silence during a fault on it is no stall."""
    outages = []
    for fault in attempts(history):
        may_affect_anything = not fault.nodes and not fault.declared
        if may_affect_anything or fault.has(ZooKeeperDown, ZooKeeperLag):
            outages.append(fault)

    stalls = []
    for event in history.of(HostStalled):
        since_us = event["since_us"]
        until_us = event["until_us"]
        of_zookeeper = event["part"] == "zookeeper"
        if of_zookeeper and any(fault.asked_us <= until_us and since_us <= fault.end_us for fault in outages):
            continue
        stalls.append((since_us, until_us))
    return Stretches(ALWAYS.spans, tuple(Slowdown(start, end, FOREVER, CAUSE) for start, end in merged(stalls)))
