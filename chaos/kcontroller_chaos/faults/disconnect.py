"""The `disconnect` fault, which detaches a node's container from its network.

Evidence: the container has only a loopback interface. If the fault outlasts 1.5 session timeouts, a broker's session
must also expire.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._hold_points import has_exited
from kcontroller_chaos.faults._reactions import expiry_s, wait_session_end
from kcontroller_chaos.injection import PROCESS, SESSION, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import CONTAINERS
from pytest_kcontroller.errors import EnvironmentFailure

POLL_US = 10_000


@dataclass(frozen=True, slots=True, kw_only=True)
class Disconnect(Fault):
    """Detaches the node's container from its network; healing reattaches it at the same address. The node keeps running
    and gets socket errors, whereas `partition` drops traffic silently.
    """

    kind = "disconnect"
    example = """\
[[faults]]
kind = "disconnect"
target = "controller"
at_s = 2
duration_s = 3
"""
    ends_session = True
    claims = (PROCESS, SESSION)
    needs = (CONTAINERS,)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return [effects.LinkCut(link=link) for link in effects.LINKS]

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(CONTAINERS).disconnect(on.node)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until the container has only a loopback interface and, in a long enough fault, for session expiry."""
        while on.cluster.capability(CONTAINERS).interfaces(on.node) != ():
            await on.clock.sleep_us(POLL_US)
        evidence = {"interfaces": 0, "alone_us": on.clock.now_us()}
        if not on.outlives_session:
            return evidence
        return {**evidence, **await wait_session_end(on, by_client=False)}

    async def verify_active(self, on: Injection) -> None:
        """Checks that the node is still disconnected. Ignores a restarted program, whose new container never was."""
        interfaces = on.cluster.capability(CONTAINERS).interfaces(on.node)
        if interfaces and not has_exited(on):
            raise EnvironmentFailure(
                f"node {on.node} was disconnected, but is connected again ({', '.join(interfaces)})"
            )

    async def heal(self, on: Injection) -> None:
        await on.cluster.capability(CONTAINERS).connect(on.node)

    def within_s(self, on: Injection) -> float:
        return expiry_s(on) + 3 if on.outlives_session else 3.0
