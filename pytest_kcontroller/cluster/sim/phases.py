"""Derives the phase of each simulated node's life from the history and from ZooKeeper's log.

docs/4-internals/scheduling.md defines the steps and phases. sim/crash_points.py counts them.
"""

from math import inf

from pytest_kcontroller.model.history import (
    ControllerElected,
    ControllerFailover,
    ControllerResigned,
    NodeStarted,
    ZkState,
)
from pytest_kcontroller.sim.crash_points import CATCH_UP, FAILOVER, RECONNECTION, RESIGNATION, STARTUP, STEADY
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.zookeeper.session import SessionState

CATCH_UP_US = 1_000_000
"""How long a broker counts as catching up after its registration."""
AFTERMATH_US = 100_000
"""How long a failover or a resignation lasts after its event. The requests that it has queued are sent meanwhile."""
_BEGINS: dict[str, tuple[str, float]] = {
    NodeStarted.kind: (STARTUP, inf),
    ControllerElected.kind: (FAILOVER, inf),
    ControllerFailover.kind: (FAILOVER, AFTERMATH_US),
    ControllerResigned.kind: (RESIGNATION, AFTERMATH_US),
}
"""Maps an event to the phase that it begins, and to that phase's maximum duration."""
_REGISTRATION = "/brokers/ids/"


class Phases:
    """Tracks every phase except the shutdown, whose start leaves no event. Reads new events only on demand."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._events_read = self._txns_read = 0
        self._latest: dict[str, tuple[str, float]] = {}
        """The latest phase of each machine, and the time at which it ends."""

    def of(self, machine: str) -> str:
        for t_us, changed, phase, lasts_us in sorted(self._new_phases(), key=lambda change: change[0]):
            # A controller also resigns when its session ends. That is a part of the reconnection.
            if phase != RESIGNATION or self._latest[changed][0] != RECONNECTION:
                self._latest[changed] = phase, t_us + lasts_us
        phase, end_us = self._latest.get(machine, (STARTUP, inf))
        return phase if self._world.clock.now_us() <= end_us else STEADY

    def _new_phases(self) -> list[tuple[int, str, str, float]]:
        """Returns the start time, machine, name and maximum duration of each phase that began since the last call."""
        events = self._world.events
        txns = self._world.zookeeper.txns
        phases: list[tuple[int, str, str, float]] = []
        for event in events[self._events_read :]:
            ended = event["kind"] == ZkState.kind and event["state"] in (SessionState.EXPIRED, SessionState.CLOSED)
            if begins := (RECONNECTION, inf) if ended else _BEGINS.get(event["kind"]):
                phases.append((event["t_us"], event["writer"].partition(".")[0], begins[0], begins[1]))
        for t_us, txn in txns[self._txns_read :]:
            for op in () if txn.rejected else txn.ops:
                if op.type.startswith("create") and op.path and op.path.startswith(_REGISTRATION):
                    phases.append((t_us, f"node-{op.path.removeprefix(_REGISTRATION)}", CATCH_UP, CATCH_UP_US))
        self._events_read = len(events)
        self._txns_read = len(txns)
        return phases
