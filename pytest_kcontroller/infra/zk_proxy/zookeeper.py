"""A ZooKeeper behind proxies, and the faults of `zk_proxy`."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Collection
from dataclasses import replace
from functools import partial
from typing import Literal, Self

from pytest_kcontroller.errors import EnvironmentFailure, UsageError, WaitTimeoutError
from pytest_kcontroller.infra.link_faults import bandwidth_toxic, min_delay_us
from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zk_proxy.bypass import BypassDetector
from pytest_kcontroller.infra.zk_proxy.probe import send_probe
from pytest_kcontroller.infra.zk_proxy.proxies import Proxies
from pytest_kcontroller.infra.zk_proxy.traffic import RelayedSession, Traffic
from pytest_kcontroller.infra.zk_proxy.verification import RESPONSE_TIMEOUT_S, LatencyBaseline, Route
from pytest_kcontroller.infra.zookeeper.access import Access, ZooKeeperTarget
from pytest_kcontroller.infra.zookeeper.end_session import can_resume, close_session
from pytest_kcontroller.infra.zookeeper.relay import Relay
from pytest_kcontroller.infra.zookeeper.server import find_serving
from pytest_kcontroller.infra.zookeeper.view import ServerView, WordNotAllowedError
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import Direction, cut_toxics, slow_toxics, streams_of

EXPIRE_TIMEOUT_S = 15.0
"""How long to wait for an expiry, in addition to the session timeout."""
POLL_S = 0.05


class ProxiedZooKeeper:
    """The async implementation of ZkProxy, which documents the faults.

    Each fault returns once ZooKeeper or a probe confirms its effect, and otherwise raises EnvironmentFailure. It raises
    BypassError if a program bypasses the proxies.
    """

    def __init__(
        self, access: Access, view: ServerView, traffic: Traffic, proxies: Proxies, bypass: BypassDetector
    ) -> None:
        self.view = view
        self.traffic = traffic
        self._access = access
        self._tracked_access = replace(access, on_open=traffic.add_local_address)
        """The connection settings for the harness's uses of a program's session, which must not count as a bypass."""
        self._proxies = proxies
        self._bypass = bypass
        self._scratch = f"{bypass.chroot or '/kc'}-rate"
        """The temporary znode of a bandwidth measurement, next to the chroot."""
        self._relays: list[Relay] = []
        self._routes: list[Route] = []
        self._cut_streams: set[str] = set()
        self._delays_connections = False
        """Whether a cut without `reset` is active."""
        self._connections_when_cut: int | None = None
        """The connection count after the last cut was verified. Further connections before the next call are a program's."""
        self._connected_during_cut = False
        self._faulted = False
        self._min_delay_s = 0.0
        """The verified round-trip delay."""
        self._max_delay_by_stream: dict[str, float] = {}
        self._baselines: dict[Route, LatencyBaseline] = {}
        self._flapping: asyncio.Task[None] | None = None

    @classmethod
    async def start(
        cls,
        target: ZooKeeperTarget,
        client: ToxiproxyClient,
        *,
        chroot: str,
        exempt: Callable[[], Collection[int]],
        paused: Callable[[], Collection[Address]] = tuple,
    ) -> Self:
        """Starts a relay and a proxy per server. `chroot` and `exempt` are as in BypassDetector, `paused` as in Members."""
        traffic = Traffic()
        proxies = Proxies(client)
        view = ServerView(target.members, target.access, paused)
        addresses: list[Address] = []
        self = cls(target.access, view, traffic, proxies, BypassDetector(traffic, view, chroot, addresses, exempt))
        try:
            for server in target.members:
                observer = partial(traffic.observer, server)
                relay = Relay(server, observer, access=self._tracked_access, standalone=len(target.members) == 1)
                self._relays.append(relay)
                relay_address = await relay.start()
                addresses.append(await proxies.add(relay_address))
                self._routes.append(Route(server, relay_address, addresses[-1], traffic))
        except BaseException:
            await self.close()
            raise
        return self

    @property
    def addresses(self) -> tuple[Address, ...]:
        """The proxies' listen addresses, in the order of the servers."""
        return tuple(route.proxy for route in self._routes)

    async def was_used(self) -> bool:
        """Whether a program had a session through the proxies, or tried to connect during a cut."""
        await self._note_connections_during_cut()
        return self._connected_during_cut or bool(self.traffic.sessions)

    async def _note_connections_during_cut(self) -> None:
        before, self._connections_when_cut = self._connections_when_cut, None
        self._connected_during_cut |= before is not None and await self._connections() > before

    async def _connections(self) -> int:
        return self.traffic.connections + (await self._proxies.delayed_connections() if self._delays_connections else 0)

    @property
    def _max_delay_s(self) -> float:
        """The most that the current toxics add to a round trip."""
        return sum(self._max_delay_by_stream.values())

    async def _live_routes(self) -> list[Route]:
        """Returns the routes whose server responds; no others can be verified. Raises EnvironmentFailure if none does."""
        routes = {route.server: route for route in self._routes}

        async def if_live(server: Address) -> Route | None:
            try:
                await routes[server].direct_round_trip_s()
            except EnvironmentFailure:
                return None
            return routes[server]

        if not (live := await self.view.servers.query(if_live)):
            where = ",".join(map(str, routes))
            raise EnvironmentFailure("ZooKeeper does not respond, even without the proxy", where=where)
        return list(live.values())

    async def cut(self, direction: Direction, *, reset: bool = True) -> None:
        self._begin_fault()
        await self._note_connections_during_cut()
        routes = await self._live_routes()
        normal_s = 0.0 if self._cut_streams else max([await route.round_trip_s(self._max_delay_s) for route in routes])
        async with contextlib.AsyncExitStack() as stack:
            probes = [await stack.enter_async_context(route.connect_probe()) for route in routes]
            self._cut_streams |= set(streams_of(direction))
            self._delays_connections |= not reset
            await self._proxies.set(*cut_toxics(direction, reset=reset))
            for route, probe in zip(routes, probes, strict=True):
                await route.verify_cut(
                    probe,
                    self._cut_streams,
                    normal_s=normal_s,
                    delay_s=self._max_delay_s,
                    connects=not self._delays_connections,
                )
        await self._bypass.check(f"the proxy is cut ({direction})")
        self._connections_when_cut = await self._connections()

    async def slow(self, ms: int, jitter_ms: int, direction: Direction) -> None:
        self._begin_fault_unless_cut("slow")
        streams = streams_of(direction)
        expected_s = min_delay_us(len(streams), ms, jitter_ms) / 1e6
        routes = await self._live_routes()
        if not self._min_delay_s:
            self._baselines = {route: await route.measure_baseline() for route in routes}
        await self._proxies.set(*slow_toxics(ms, jitter_ms, direction))
        self._min_delay_s = max(self._min_delay_s, expected_s)
        self._max_delay_by_stream |= dict.fromkeys(streams, (ms + jitter_ms) / 1000)
        for route in routes:
            baseline = self._baselines.get(route, LatencyBaseline())
            await route.verify_delay(baseline, expected_s=expected_s, delay_s=self._max_delay_s, jitter=jitter_ms > 0)
        await self._bypass.check(f"the proxy adds {ms} ms of delay ({direction})")

    async def bandwidth(self, kb_per_s: int, direction: Direction) -> None:
        self._begin_fault_unless_cut("bandwidth")
        await self._proxies.set(*(bandwidth_toxic(stream, kb_per_s) for stream in streams_of(direction)))
        for route in await self._live_routes():
            for stream in streams_of(direction):
                await route.verify_bandwidth(
                    kb_per_s, stream, path=self._scratch, identity=self._access.identity, delay_s=self._max_delay_s
                )
        await self._bypass.check(f"the proxy is limited to {kb_per_s} KB/s ({direction})")

    async def reset(self) -> None:
        self._begin_fault_unless_cut("reset")
        await self._disable()
        await self._enable()
        await self._bypass.check("the proxy closed its connections")

    async def flap(self, down_ms: int, up_ms: int, times: int | None) -> None:
        self._begin_fault_unless_cut("flap")
        for _ in range(times or 1):
            await self._flap_once(down_ms, up_ms)
        await self._bypass.check("the proxy closed its connections")
        if times is None:
            self._flapping = asyncio.create_task(self._flap_forever(down_ms, up_ms))

    async def _flap_forever(self, down_ms: int, up_ms: int) -> None:
        while True:
            await self._flap_once(down_ms, up_ms)

    async def _flap_once(self, down_ms: int, up_ms: int) -> None:
        await self._disable()
        await asyncio.tasks.sleep(down_ms / 1000)
        await self._enable()
        await asyncio.tasks.sleep(up_ms / 1000)

    async def _disable(self) -> None:
        """Disables the proxies. Verifies that the relays and ZooKeeper have no connections left, and that new ones fail."""
        await self._proxies.disable()
        timeout_s = scaled(RESPONSE_TIMEOUT_S)
        await _wait_until("all connections through the proxy are closed", self._describe_open_connections, timeout_s)
        for route in self._routes:
            if (await send_probe(route.proxy, self.traffic, timeout_s)).forwarded:
                raise EnvironmentFailure("the proxy is disabled, but a new connection passed", where=str(route.proxy))

    async def _describe_open_connections(self) -> str | None:
        if count := sum(self.traffic.open_connections(route.server) for route in self._routes):
            return f"{count} still open"
        with contextlib.suppress(WordNotAllowedError):
            for session, (server, connection) in (await self.view.connections()).items():
                if self.traffic.is_local_address(connection.peer):
                    return f"{server} still lists the connection of session {session:#x}"
        return None

    async def _enable(self) -> None:
        await self._proxies.enable()
        for route in await self._live_routes():
            await route.round_trip_s(self._max_delay_s)

    def _begin_fault(self) -> None:
        self._faulted = True
        if self._flapping is not None:
            raise UsageError("the proxy is flapping, so no other fault can be verified", hint="call heal() first")

    def _begin_fault_unless_cut(self, fault: str) -> None:
        self._begin_fault()
        if self._cut_streams:
            raise UsageError(f"the proxy is cut, so {fault}() would have no effect", hint="call heal() first")

    async def heal(self) -> None:
        """Reverts all faults. Also raises any error from flapping in the background."""
        await self._note_connections_during_cut()
        try:
            await self._stop_flapping()
            await self._bypass.check("the proxy had a fault")
        finally:
            await self._proxies.clear()
            former_delay_s, self._min_delay_s = self._min_delay_s, 0.0
            self._cut_streams.clear()
            self._delays_connections = False
            self._max_delay_by_stream.clear()
        for route in await self._live_routes():
            await route.verify_healed(former_delay_s)

    async def _stop_flapping(self) -> None:
        flapping, self._flapping = self._flapping, None
        if flapping is not None:
            flapping.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await flapping

    async def expire(self, session: RelayedSession, mode: Literal["server", "natural"]) -> None:
        """Ends a session and waits until `dump` no longer lists it.

        If the server does not allow `dump`, mode `server` checks that the session cannot be resumed, and mode `natural`
        raises WordNotAllowedError.
        """
        if mode == "server":
            await self._close_session(session)
            return
        self._faulted = True
        if session.session_id not in (await self.view.dump()).sessions:
            raise EnvironmentFailure(f"session {session.session_id:#x} has already ended")
        self.traffic.hold(session.session_id)
        try:
            await self.wait_expired(session, extra_s=2 * session.timeout_ms / 1000)
        finally:
            await self.traffic.release(session.session_id)

    async def _close_session(self, session: RelayedSession) -> None:
        server = await find_serving(self.view.members, access=self._access)
        timeout_s = scaled(EXPIRE_TIMEOUT_S)
        credentials = session.session_id, session.password
        await close_session(
            server, *credentials, timeout_s=timeout_s, access=self._tracked_access, peers=self.view.members
        )
        try:
            await self.wait_expired(session)
        except WordNotAllowedError:
            if await can_resume(server, *credentials, timeout_s=timeout_s, access=self._tracked_access):
                message = f"session {session.session_id:#x} was closed, but can still be resumed"
                raise EnvironmentFailure(message, where=str(server)) from None

    async def wait_expired(self, session: RelayedSession, extra_s: float = 0.0) -> None:
        """Waits until ZooKeeper no longer lists the session. `extra_s` extends the timeout."""

        async def still_alive() -> str | None:
            await self._bypass.check(f"session {session.session_id:#x} should expire")
            return "it is still alive" if session.session_id in (await self.view.dump()).sessions else None

        await _wait_until(
            f"session {session.session_id:#x} has expired", still_alive, extra_s + scaled(EXPIRE_TIMEOUT_S)
        )

    def session(self, session_id: int) -> RelayedSession:
        """Returns a session that was granted through the proxies. Raises UsageError for any other id."""
        if (found := self.traffic.sessions.get(session_id)) is not None:
            return found
        known = ", ".join(map(hex, self.traffic.sessions)) or "none"
        raise UsageError(f"session {session_id:#x} was not opened through the proxy", hint=f"known sessions: {known}")

    async def check_no_bypass(self) -> None:
        """Raises BypassError if a program bypasses the proxies. A test without faults is not checked."""
        if self._faulted:
            await self._bypass.check("the proxy had faults")
            await self.check_used()

    async def check_used(self) -> None:
        """Raises BypassError if nothing has used the proxies, and a check saw a direct client. For the end of a test."""
        error, self._bypass.if_unused = self._bypass.if_unused, None
        if error is not None and not await self.was_used():
            raise error

    async def close(self) -> None:
        """Deletes the proxies and stops the relays. Idempotent."""
        if self._flapping is not None:
            self._flapping.cancel()
        await self._proxies.close()
        for relay in self._relays:
            await relay.stop()


async def _wait_until(condition: str, pending_reason: Callable[[], Awaitable[str | None]], timeout_s: float) -> None:
    """Polls until `pending_reason` returns None. Raises WaitTimeoutError with the last reason."""
    loop = asyncio.get_running_loop()
    reason = await pending_reason()
    deadline = loop.time() + timeout_s
    while reason is not None:
        if loop.time() > deadline:
            raise WaitTimeoutError(condition, seen=reason, timeout_s=timeout_s)
        await asyncio.tasks.sleep(POLL_S)
        reason = await pending_reason()
