"""The runtime of a simulated process: the counterpart of real.py, on the loops of scheduler.py."""

import asyncio

from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.model.history import HistoryEvent, line_of
from pytest_kcontroller.runtime.holds import Holds
from pytest_kcontroller.runtime.ports import Disk, Transport
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.zookeeper.session import ZkConnector

WALL_START_MS = 1_750_000_000_000
"""The simulated wall clock at the start of every run."""


class SimClock:
    """The virtual clock of a simulated process. Implements ports.Clock."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._ahead_ms = 0

    def now_us(self) -> int:
        return self._scheduler.now_us

    def wall_ms(self) -> int:
        return WALL_START_MS + self._scheduler.now_us // 1000 + self._ahead_ms

    def jump(self, by_ms: int) -> None:
        self._ahead_ms += by_ms

    async def sleep_us(self, duration_us: int) -> None:
        await asyncio.tasks.sleep(duration_us / 1e6)


class SimRuntime:
    """The ports.Runtime of a simulated process. Using a part that was not passed in raises NotOnThisBackend."""

    def __init__(
        self,
        loop: SimLoop,
        seed: int,
        events: list[dict[str, object]],
        *,
        zookeeper: ZkConnector | None = None,
        transport: Transport | None = None,
        disk: Disk | None = None,
    ) -> None:
        """`events` is the history that all processes of the simulation share."""
        self.clock = SimClock(loop.scheduler)
        self.rng = NamedRng(seed).child(loop.name)
        self.holds = Holds(self.record)
        self._zookeeper = zookeeper
        self._transport = transport
        self._disk = disk
        self._loop = loop
        self._events = events
        self._seq = 0

    def record(self, event: HistoryEvent, /) -> None:
        """Appends an event to the history, unless the process has been killed."""
        if not self._loop.alive:
            return
        self._events.append(line_of(event, self._loop.name, self._seq, self._loop.scheduler.now_us))
        self._seq += 1

    @property
    def zookeeper(self) -> ZkConnector:
        if self._zookeeper is None:
            raise NotOnThisBackend("this simulated world has no ZooKeeper", hint="use the backend `process`")
        return self._zookeeper

    @property
    def transport(self) -> Transport:
        if self._transport is None:
            raise NotOnThisBackend("this simulated world has no network", hint="use the backend `process`")
        return self._transport

    @property
    def disk(self) -> Disk:
        if self._disk is None:
            raise NotOnThisBackend("this simulated world has no disk", hint="use the backend `process`")
        return self._disk
