"""The `session_expiry` fault, which ends a running node's ZooKeeper session.

Evidence: ZooKeeper's log shows that the session expired (`natural`) or that a client closed it.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._links import (
    CutFault,
    impair,
    restore,
    verify_toxic,
    wait_zookeeper_silent,
    zookeeper_streams,
)
from kcontroller_chaos.faults._reactions import expiry_s
from kcontroller_chaos.injection import SESSION, Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.capabilities import SESSION_CLOSE, ZNODES


@dataclass(frozen=True, slots=True, kw_only=True)
class SessionExpiry(Fault):
    """Ends a node's ZooKeeper session. The process keeps running."""

    kind = "session_expiry"
    example = """\
[[faults]]
kind = "session_expiry"
mode = "natural"
target = "controller"
at_s = 2
duration_s = 3
"""
    ends_session = True
    claims = (SESSION,)


@dataclass(frozen=True, slots=True, kw_only=True)
class Natural(SessionExpiry, CutFault):
    """Drops all traffic on the node's ZooKeeper link until ZooKeeper expires the session."""

    mode = "natural"
    needs = (ZNODES,)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return effects.LinkCut(link=effects.ZOOKEEPER), effects.SessionEnd()

    async def inject(self, on: Injection) -> None:
        await impair(on, zookeeper_streams(on), self.cut)

    async def observe(self, on: Injection) -> Evidence:
        """Waits for the expiry. If a client closes the session first, a probe must show that the link is cut."""
        closed = await on.wait_closed(by_client=False)
        return {**await wait_zookeeper_silent(on), **closed} if closed["cxid"] else closed

    async def verify_active(self, on: Injection) -> None:
        await verify_toxic(on, zookeeper_streams(on), self.cut)

    async def heal(self, on: Injection) -> None:
        await restore(on, zookeeper_streams(on), self.cut)

    def within_s(self, on: Injection) -> float:
        return expiry_s(on) + 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Server(SessionExpiry):
    """A second client resumes the session and closes it, as the ZooKeeper FAQ suggests for testing expiry."""

    mode = "server"
    needs = (ZNODES,)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.SessionEnd(at_once=True),)

    async def inject(self, on: Injection) -> None:
        await on.cluster.expire_session_server(on.node, on.session)

    async def observe(self, on: Injection) -> Evidence:
        return await on.wait_closed(by_client=True)


@dataclass(frozen=True, slots=True, kw_only=True)
class Client(SessionExpiry):
    """The node's own client closes the session, and the node opens a new one."""

    mode = "client"
    needs = (SESSION_CLOSE,)

    def check_placement(self, at: Placement) -> KeyProblem | None:
        if at.pause_ms <= at.session_timeout_ms:
            return None
        what = f"pausing the node for {at.pause_ms:g} ms can expire its session (timeout {at.session_timeout_ms} ms)"
        return (
            "still_ms",
            f"{what}, and then session_expiry:client cannot be observed",
            "use less than `session_timeout_ms`",
        )

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.SessionEnd(),)

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(SESSION_CLOSE, on.node).close_session(on.node)

    async def observe(self, on: Injection) -> Evidence:
        return await on.wait_closed(by_client=True)
