"""One or several ZooKeeper servers behind a single interface.

With several, each server's transaction log is under `server-N`. No single log is authoritative, because a server may
have died before replicating a write, or may have missed some (see kcontroller_chaos.history.committed).
"""

import asyncio
import secrets
import signal
from collections.abc import Callable, Coroutine, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.cleanup import stop_all
from pytest_kcontroller.infra.docker.locality import LOCAL, Locality
from pytest_kcontroller.infra.docker.network import Network
from pytest_kcontroller.infra.jvm.java import peer_proxy_warning
from pytest_kcontroller.infra.progress import report_progress
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.container import NetworkAddress
from pytest_kcontroller.infra.zookeeper.four_letter_words import ServerStatus
from pytest_kcontroller.infra.zookeeper.peer_links import PeerLinks
from pytest_kcontroller.infra.zookeeper.ports import EnsembleMember
from pytest_kcontroller.infra.zookeeper.server import (
    POLL_S,
    RESPONSE_TIMEOUT_S,
    START_S,
    LogPosition,
    ZooKeeper,
    modes_of,
)
from pytest_kcontroller.infra.zookeeper.source import make_zookeeper
from pytest_kcontroller.infra.zookeeper.user_config import NO_CONFIG, UserConfig
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.process_states import PAUSED, RUNNING
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.real import RunStart
from pytest_kcontroller.runtime.timeouts import wait_while, within

SIGNAL_TIMEOUT_S = 2.0
FIRST_ADDRESS = 2
"""The index of the first free address in a Docker network, after the gateway."""


class Ensemble:
    """Starts, faults and heals ZooKeeper servers. `servers` maps their numbers, from 1, to them."""

    def __init__(self, members: Sequence[EnsembleMember], *, peer_proxies: bool) -> None:
        self.servers: dict[int, ZooKeeper] = {}
        self._links = PeerLinks(members if peer_proxies else ())
        self._members = members
        self._bridge: Network | None = None
        self.superuser = ""
        """The USER:PASSWORD that bypasses these servers' ACLs, if it is not SUPERUSER."""
        self._disrupted = False
        """Whether a server was killed, paused or isolated since all servers last served under one leader."""
        self.ever_faulted = False
        """Whether a server was ever killed, paused, isolated or made to lag."""
        self.wipes = 0
        self.tainted = False
        """Whether a test left a change that its teardown could not undo."""

    @classmethod
    async def start(
        cls,
        count: int,
        image: str | None,
        directory: Path,
        *,
        logs: Path,
        cleanup: Path | None = None,
        txn_log: Path | None = None,
        places: Sequence[NetworkAddress] = (),
        config: UserConfig = NO_CONFIG,
        peer_proxies: bool = False,
        locality: Locality = LOCAL,
    ) -> Self:
        """Starts `count` servers and waits until each serves clients. Each gets a log file in `logs`.

        `places` gives each container an address in a Docker network. `isolate` and `lag` need `peer_proxies`. The rest
        is as in EmbeddedZooKeeper. Raises StartError or what make_zookeeper raises, and leaves nothing running then.
        """
        if peer_proxies:
            check_peer_proxies(count, embedded=image is None, config=config)
            if warning := peer_proxy_warning():
                report_progress(warning)  # the run's note comes only after a stall has timed out
        bridge = None
        if count > 1 and not locality.shares_network:
            bridge = await Network.start(log=logs / "network.log")
            places = [NetworkAddress(bridge.name, bridge.address(FIRST_ADDRESS + index)) for index in range(count)]
        members: Sequence[EnsembleMember] = ()
        if count > 1:
            members = (
                EnsembleMember.on_hosts([place.ip for place in places]) if places else EnsembleMember.on_loopback(count)
            )
        ensemble = cls(members, peer_proxies=peer_proxies)
        ensemble._bridge = bridge
        if locality.interface != LOCAL.interface:
            ensemble.superuser = f"super:{secrets.token_hex(16)}"
        try:
            await ensemble._links.start()
            for number, member in enumerate(members or (None,), 1):
                name = "zookeeper" if member is None else f"zookeeper-{number}"
                ensemble.servers[number] = make_zookeeper(
                    image,
                    directory if member is None else directory / str(number),
                    log=logs / f"{name}.log",
                    cleanup=cleanup or directory,
                    txn_log=txn_log if txn_log is None or member is None else txn_log / f"server-{number}",
                    member=None if member is None else ensemble._links.route(member),
                    network=places[number - 1] if places else None,
                    config=config,
                    locality=locality,
                    superuser=ensemble.superuser,
                )
            servers = ensemble.servers.values()
            await _run_concurrently([server.launch for server in servers])
            await _run_concurrently([server.wait_serving for server in servers])
        except BaseException:
            await ensemble.stop()
            raise
        return ensemble

    @property
    def addresses(self) -> tuple[Address, ...]:
        return tuple(server.address for server in self.servers.values())

    def paused(self) -> list[Address]:
        """Returns the servers that are paused by SIGSTOP."""
        return [server.address for server in self.servers.values() if server.process_state() == PAUSED]

    @property
    def connect_string(self) -> str:
        """The servers' HOST:PORT addresses, separated by commas."""
        return ",".join(map(str, self.addresses))

    def server(self, number: int) -> ZooKeeper:
        """Returns the server with this number. Raises UsageError if there is none."""
        if number not in self.servers:
            known = ", ".join(map(str, self.servers))
            raise UsageError(f"there is no ZooKeeper server {number!r}", hint=f"available servers: {known}")
        return self.servers[number]

    async def modes(self, timeout_s: float = RESPONSE_TIMEOUT_S) -> dict[int, str | None]:
        """Returns each server's mode, as ZooKeeper.mode does."""
        return await modes_of(self.addresses, timeout_s)

    async def statuses(self, timeout_s: float = RESPONSE_TIMEOUT_S) -> dict[int, ServerStatus | None]:
        """Returns each server's status, as ZooKeeper.status does."""
        found = await asyncio.gather(*(server.status(timeout_s) for server in self.servers.values()))
        return dict(zip(self.servers, found, strict=True))

    async def behind(self, number: int, timeout_s: float = RESPONSE_TIMEOUT_S) -> int:
        """Returns how many of the leader's transactions a server lacks, or 0 if either does not serve clients."""
        statuses = await self.statuses(timeout_s)
        leaders = [status for status in statuses.values() if status and status.mode == "leader"]
        own = await self.server(number).status(timeout_s)  # last, so that a write in between does not count
        if own is None:
            return 0
        return max(map(own.behind, leaders), default=0)

    # Faults on one server. `heal` reverts all of them.

    @property
    def needs_heal(self) -> bool:
        return self._disrupted or any(self._links.lags_ms.values())

    @property
    def isolated(self) -> frozenset[int]:
        return frozenset(self._links.isolated)

    @property
    def up_to_date(self) -> tuple[Address, ...]:
        """The running servers that are neither isolated nor lagging. Failing that, the lagging ones, or else all."""
        connected = self._connected()
        current = [number for number in connected if not self.lag_ms(number)]
        return tuple(self.servers[number].address for number in current or connected or self.servers)

    def _connected(self) -> list[int]:
        """Returns the servers that are not killed, paused or isolated."""
        running = [number for number, server in self.servers.items() if server.process_state() not in (None, PAUSED)]
        return [number for number in running if number not in self.isolated]

    def lag_ms(self, number: int) -> int:
        return self._links.lags_ms.get(number, 0)

    async def isolate(self, number: int) -> None:
        """Cuts a server off from its peers. It serves its clients until syncLimit has passed. Raises UsageError."""
        self._check_has_proxies(number)
        self._disrupted = self.ever_faulted = True
        await self._links.isolate(number)

    async def rejoin(self, number: int) -> None:
        """Reverts `isolate`, and waits as `heal` does. A killed or paused server stays so."""
        self._check_has_proxies(number)
        await self._links.rejoin(number)
        await self._wait_recovered([number] if number in self._connected() else [])

    async def lag(self, number: int, lag_ms: int) -> None:
        """Delays what any leader sends to this server, also after a restart. 0 ends the lag. Raises UsageError."""
        self._check_has_proxies(number)
        self.ever_faulted = True
        await self._links.lag(number, lag_ms)

    async def heal_links(self) -> None:
        """Ends all isolation and lag, without waiting for the servers."""
        await self._links.heal()

    def _check_has_proxies(self, number: int) -> None:
        if not self._links.has_proxies:
            what = "there are no proxies between the ZooKeeper servers"
            if len(self.servers) == 1:
                what = "a single ZooKeeper server has no peers"
            hint = "use the fixture zookeeper with the marker kcontroller(zookeeper=3, peer_proxies=True)"
            raise UsageError(what, hint=hint)
        self.server(number)

    async def kill(self, number: int) -> None:
        """Sends SIGKILL and waits for the server to exit. Raises UsageError."""
        server = self.server(number)
        self._disrupted = self.ever_faulted = True
        await server.kill()

    async def wipe(self) -> None:
        """Kills all servers and deletes their data. `heal` starts them empty, on the same ports.

        Raises UsageError, and changes nothing, if another fault on the servers has not been healed.
        """
        if self._disrupted:
            raise UsageError("cannot wipe ZooKeeper during another fault on its servers", hint="wait for its healing")
        for number in self.servers:
            await self.kill(number)
        self.wipes += 1
        time_ms = RunStart.now().wall_ns // 1_000_000
        for server in self.servers.values():
            server.wipe(self.wipes, time_ms)

    async def restart(self, number: int) -> None:
        """Restarts a dead server on its data and waits as `heal` does if a server is isolated.

        Otherwise waits until it serves clients. Raises UsageError or StartError.
        """
        server = self.server(number)
        if server.process_state() is not None:
            raise UsageError(f"ZooKeeper server {number} is already running", hint="kill it first")
        await server.launch()
        if self.isolated:
            await self._wait_recovered([number])
        else:
            await server.wait_serving()

    async def pause(self, number: int) -> None:
        """Sends SIGSTOP and waits until the server is paused. Raises UsageError if it is not running."""
        await self._signal(number, signal.SIGSTOP, PAUSED)

    async def resume(self, number: int) -> None:
        """Sends SIGCONT and waits until the server runs again. Raises UsageError if it is not running."""
        await self._signal(number, signal.SIGCONT, RUNNING)

    async def _signal(self, number: int, number_sent: signal.Signals, expected_state: str) -> None:
        server = self.server(number)
        if server.process_state() is None:
            raise UsageError(f"ZooKeeper server {number} is not running, so it cannot receive {number_sent.name}")
        self._disrupted = self.ever_faulted = True
        await server.signal(number_sent)
        await wait_while(  # after a timeout, the state shows whether another signal has undone this one
            lambda: server.process_state() not in (expected_state, None),
            poll_s=POLL_S,
            timeout_s=scaled(SIGNAL_TIMEOUT_S),
        )

    async def heal(self, numbers: Sequence[int] | None = None) -> None:
        """Resumes or restarts these servers (default: all). Raises StartError or EnvironmentFailure.

        Without `numbers`, also ends all isolation and lag. If a majority is then up and connected, waits until those
        among it serve clients. If all are, also waits for a single leader.
        """
        if numbers is None:
            numbers = list(self.servers)
            await self.heal_links()
        targets = [self.server(number) for number in numbers]
        for server in targets:
            if server.process_state() == PAUSED:
                await server.signal(signal.SIGCONT)
        await _run_concurrently([server.launch for server in targets if server.process_state() is None])
        await self._wait_recovered(numbers)

    async def _wait_recovered(self, numbers: Sequence[int]) -> None:
        connected = self._connected()
        if len(connected) > len(self.servers) // 2:
            expected = [self.servers[number] for number in numbers if number not in self.isolated]
            await _run_concurrently([server.wait_serving for server in expected])
        if len(connected) == len(self.servers):
            await self.wait_settled()
            self._disrupted = False

    async def wait_settled(self) -> None:
        """Waits until all servers serve under one leader (a resumed one briefly still leads). Raises EnvironmentFailure."""
        modes: dict[int, str | None] = {}
        try:
            async with within(scaled(START_S)):
                while not settled(modes := await self.modes()):
                    await asyncio.tasks.sleep(POLL_S)
        except TimeoutError:
            summary = ", ".join(f"{number}: {mode or 'not serving'}" for number, mode in modes.items())
            message = f"the ZooKeeper servers did not agree on a leader within {scaled(START_S):g} s ({summary})"
            raise EnvironmentFailure(message, where=str(self.servers[1].log)) from None

    async def version(self) -> str:
        """Returns the version of the first server. All run the same version."""
        return await self.servers[1].version()

    @property
    def txn_log_directories(self) -> tuple[Path, ...]:
        return tuple(server.txn_log_directory for server in self.servers.values())

    def export_log(self, to: Path, since: LogPosition | None = None) -> None:
        """Exports each server's log (see ZooKeeper.export_log), into `to`/server-N if there are several."""
        for number, server in self.servers.items():
            server.export_log(self._log_in(to, number), since)

    def take_log(self, to: Path) -> None:
        """Exports each server's log as `export_log` does, then deletes the original."""
        for number, server in self.servers.items():
            server.take_log(self._log_in(to, number))

    def _log_in(self, to: Path, number: int) -> Path:
        return to if len(self.servers) == 1 else to / f"server-{number}"

    async def stop(self) -> None:
        """Stops all servers and keeps their files. Idempotent."""
        try:
            await stop_all([server.stop for server in self.servers.values()], [self._links.stop])
        finally:
            for member in self._members:
                member.release()
            if self._bridge is not None:
                await self._bridge.stop()


def check_peer_proxies(count: int, *, embedded: bool, config: UserConfig) -> None:
    """Raises UsageError unless these servers can have proxies between them."""
    if not embedded:
        what = "peer_proxies=True needs embedded ZooKeeper servers, not containers or an external server"
        raise UsageError(what, hint="use --kc-zookeeper=embedded and a backend without containers")
    if count == 1:
        raise UsageError("peer_proxies=True needs an ensemble", hint="add zookeeper=3")
    config.check_allows_peer_proxies()


def settled(modes: Mapping[int, str | None]) -> bool:
    """Returns whether all these servers serve clients, with exactly one leader if there are several."""
    if not modes or None in modes.values():
        return False
    return len(modes) == 1 or list(modes.values()).count("leader") == 1


async def _run_concurrently(work: Sequence[Callable[[], Coroutine[Any, Any, None]]]) -> None:
    """Runs the callables concurrently. The first failure cancels the rest."""
    async with Nursery() as tasks:
        for task in [tasks.start(action(), name="start a ZooKeeper server") for action in work]:
            await task
