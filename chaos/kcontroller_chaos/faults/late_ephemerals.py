"""The `late_ephemerals` fault, which keeps a session's ephemeral znodes after the session has ended.

Evidence: in ZooKeeper's log, the new session starts before the old one ends.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.faults._processes import wait_next_session
from kcontroller_chaos.injection import NETWORK, PROCESS, SESSION, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import SIMULATOR_FAULTS
from pytest_kcontroller.errors import EnvironmentFailure


@dataclass(frozen=True, slots=True, kw_only=True)
class LateEphemerals(Fault):
    """Closes the node's session from a second client, and delays ZooKeeper's deletion of its ephemeral znodes."""

    kind = "late_ephemerals"
    ends_session = True
    may_miss = True
    claims = (PROCESS, SESSION, NETWORK)
    needs = (SIMULATOR_FAULTS,)

    delay_ms: int = parameter(
        1000, "delay between the end of the session and the deletion", unit="ms", least=1, most=60_000
    )

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.SessionEnd(linger_ms=self.delay_ms),)

    async def inject(self, on: Injection) -> None:
        zookeeper = on.cluster.capability(SIMULATOR_FAULTS)
        zookeeper.delay_removal(self.delay_ms)
        try:
            await on.cluster.expire_session_server(on.node)
        finally:  # the delay is server-wide, and would otherwise outlast the restart of any other node
            zookeeper.delay_removal(0)

    async def observe(self, on: Injection) -> Evidence:
        """Checks in ZooKeeper's log that the node's next session was created before the old ephemerals were deleted."""
        created = await wait_next_session(on)
        closed = await on.wait_closed(by_client=True)
        if created["zxid"] > closed["zxid"]:
            raise EnvironmentFailure(
                f"the ephemerals of session {on.session:#x} were deleted before node {on.node} had a new session",
                hint="increase `delay_ms`",
            )
        return {**closed, "new_session": created["session"], "new_zxid": created["zxid"]}

    async def heal(self, on: Injection) -> None:
        """Does nothing: the ephemerals are gone once the fault is observed."""

    def within_s(self, on: Injection) -> float:
        return self.delay_ms / 1000 + 3

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(delay_ms=draw.randint(100, 2000))
