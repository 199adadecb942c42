"""Runs clients of the simulated ZooKeeper under random link faults."""

from contextlib import suppress
from dataclasses import dataclass, field

from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.sim.zookeeper.server import SimZooKeeper
from pytest_kcontroller.sim.zookeeper.session import SimConnector, SimSession
from pytest_kcontroller.zookeeper.session import (
    ConnectionLossError,
    Create,
    Created,
    GetData,
    Node,
    SessionEvent,
    SessionExpiredError,
    SessionState,
    StateEvent,
    WatchEvent,
)

SECOND = 1_000_000
CLIENTS = ("a", "b", "c")
ENDED = (SessionState.EXPIRED, SessionState.CLOSED)
LEGAL = {
    SessionState.CONNECTED: (SessionState.SUSPENDED, *ENDED),
    SessionState.SUSPENDED: (SessionState.CONNECTED, *ENDED),
    SessionState.EXPIRED: (),
    SessionState.CLOSED: (),
}


@dataclass
class Client:
    """A process that reopens its session when it ends. Every write creates a new, numbered znode."""

    server: SimZooKeeper
    loop: SimLoop
    session: SimSession | None = None
    state: SessionState = SessionState.CONNECTED
    submitted: int = 0
    results: list[tuple[int, str]] = field(default_factory=list)
    armed: int = 0
    fired: int = 0
    expired: list[int] = field(default_factory=list)

    async def renew(self) -> None:
        self.state = SessionState.CONNECTED
        connector = SimConnector(self.server, self.loop, timeout_ms=2000)
        self.session = await connector.open(self.on_event)
        self.write()

    def on_event(self, event: SessionEvent) -> None:
        if isinstance(event, WatchEvent):
            self.fired += 1
            return
        assert isinstance(event, StateEvent)
        assert event.state in LEGAL[self.state], f"{event.state} after {self.state}"
        self.state = event.state
        if event.state in ENDED:
            assert self.session is not None
            self.expired.append(self.session.session_id)
            self.session = None
            self.loop.create_task(self.renew())

    def write(self) -> None:
        if self.session is None:
            return
        number = self.submitted
        self.submitted += 1
        future = self.session.submit(Create(f"/{self.loop.name}-{number}", ephemeral=number % 3 == 0))

        def note(_: object) -> None:
            failure = future.exception()
            assert failure is None or isinstance(failure, ConnectionLossError | SessionExpiredError)
            self.results.append((number, "done" if failure is None else type(failure).__name__))
            assert failure is not None or future.result() == Created(f"/{self.loop.name}-{number}")

        future.add_done_callback(note)

    def watch(self) -> None:
        if self.session is not None:
            self.armed += 1
            self.session.submit(GetData("/", watch=True))


def storm(seed: int) -> tuple[SimZooKeeper, list[Client]]:
    rng = NamedRng(seed).stream("storm")
    with Scheduler() as scheduler:
        server = SimZooKeeper(scheduler, NamedRng(seed))
        server.removal_delay_us = rng.choice((0, 0, SECOND))
        clients = [Client(server, scheduler.process(name)) for name in CLIENTS]
        for client in clients:
            client.loop.create_task(client.renew())
        stopped = False
        for _ in range(300):
            scheduler.run(scheduler.now_us + rng.choice((0, 50, 100, 200, 300, 1000, 50_000, 400_000)))
            client = rng.choice(clients)
            link = server.link(client.loop.name)
            match rng.randrange(14):
                case 0:
                    link.cut()
                case 1:
                    link.hold()
                case 2 | 3:
                    link.heal()
                case 4:
                    link.reset()
                case 5:
                    scheduler.pause(client.loop)
                case 6:
                    scheduler.resume(client.loop)
                case 7 if client.session is not None:
                    with suppress(KeyError):
                        server.expire(client.session.session_id)
                case 8:
                    link.delay_us = rng.choice((0, 100, 5000, 300_000))
                case 9:
                    (server.start if stopped else server.stop)()
                    stopped = not stopped
                case 10 if rng.random() < 0.3:
                    link.follow(rng.choice((0, 1000, 500_000)))
                case 11:
                    client.watch()
                case _:
                    for _ in range(rng.randint(1, 4)):
                        client.write()
        if stopped:
            server.start()
        for client in clients:
            server.link(client.loop.name).delay_us = 100
            server.link(client.loop.name).heal()
            scheduler.resume(client.loop)
        scheduler.run(scheduler.now_us + 30 * SECOND)
        for client in clients:
            assert client.session is not None
            assert client.session.state == SessionState.CONNECTED
            assert client.loop.errors == []
            result = client.session.submit(GetData("/"))
            scheduler.run(scheduler.now_us + 2 * SECOND)
            assert isinstance(result.result(), Node)
        assert server.loop.errors == []
        return server, clients
