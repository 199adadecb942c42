"""One copy of a `command` workload. It outlives its processes, because a fault may end one and start the next."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from kcontroller_chaos.analysis.clients.applications.activity import Activity
from kcontroller_chaos.workloads.command.client import Client
from pytest_kcontroller.model.history import Record


@dataclass(slots=True, eq=False)
class Copy:
    """The state that the workload's task shares with the faults."""

    ready: asyncio.Event
    """Set once the latest process has started, and has met the workload's `ready` if there is one."""
    client: Client | None = None
    """The latest process."""
    activity: Activity = field(default_factory=Activity)
    """What all its processes have printed."""
    restart: asyncio.Event = field(default_factory=asyncio.Event)
    """Set by the healing of the fault that ended the process."""
    is_held_back: bool = False
    """Whether its first process still waits for a `scale_out`."""
    restarts: int = 0
    """How many of its processes have had a successor."""
    ready_again_s: float | None = None
    """The time for the next process to meet `ready`, if it is not the workload's `ready_s`."""
    restarts_after: Callable[[int, int], bool] = lambda started_us, status: False
    """Decides whether a process that has exited by itself gets a successor."""
    finished: bool = False
    """Whether the workload's task has ended, so that no process follows."""
    respawns: bool = False
    """Whether the workload has `respawn`."""
    record: Record = lambda event: None
    """Adds an event to the history."""

    @property
    def is_starting(self) -> bool:
        return (not self.ready.is_set() or self._awaits_respawn) and not (self.finished or self.is_held_back)

    @property
    def _awaits_respawn(self) -> bool:
        client = self.client
        return self.respawns and client is not None and not (client.is_running or client.interrupted)
