"""The `zombie_session` fault, which keeps a node's session alive while the node receives nothing from ZooKeeper.

Evidence: probes get no response, yet a broker's session outlives twice its timeout.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._links import (
    TO_NODE,
    impair,
    restore,
    verify_toxic,
    wait_zookeeper_silent,
    zookeeper_streams,
)
from kcontroller_chaos.faults._reactions import EXPIRY_TIMEOUTS, has_session_ended
from kcontroller_chaos.injection import PROCESS, SESSION, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.toxics import RESET_PEER, Stream, Toxic


@dataclass(frozen=True, slots=True, kw_only=True)
class ZombieSession(Fault):
    """Keeps the node's session alive while the node receives nothing: ZooKeeper gets its traffic, but each connection
    is reset at ZooKeeper's first response.

    The node's ephemeral znodes stay. A controller keeps its role but cannot write, and no other node takes over.
    """

    kind = "zombie_session"
    needs = (ZNODES,)
    example = """\
[[faults]]
kind = "zombie_session"
target = "controller"
at_s = 2
duration_s = 8
"""
    ends_session = True  # if the client backs off for long between attempts
    claims = (PROCESS, SESSION)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkCut(link=effects.ZOOKEEPER, one_way=True),)

    async def inject(self, on: Injection) -> None:
        await impair(on, zookeeper_streams(on, TO_NODE), _reset_on_data)

    async def observe(self, on: Injection) -> Evidence:
        """Checks that probes on the link fail before and after a wait that would expire an unrenewed session, and that
        a broker's session is still alive.
        """
        began_us = (await wait_zookeeper_silent(on))["t_us"]
        await on.clock.sleep_us(EXPIRY_TIMEOUTS * on.session_timeout_ms * 1000)
        ended_us = (await wait_zookeeper_silent(on))["t_us"]
        _verify_session_alive(on)
        return {"session": hex(on.session), "unanswered_us": ended_us - began_us, "t_us": ended_us}

    async def verify_active(self, on: Injection) -> None:
        await verify_toxic(on, zookeeper_streams(on, TO_NODE), _reset_on_data)
        _verify_session_alive(on)

    async def heal(self, on: Injection) -> None:
        await restore(on, zookeeper_streams(on, TO_NODE), _reset_on_data)

    def within_s(self, on: Injection) -> float:
        return (EXPIRY_TIMEOUTS + 1) * on.session_timeout_ms / 1000 + 4


def _reset_on_data(stream: Stream) -> Toxic:
    return Toxic(RESET_PEER, stream, {"timeout": 0})


def _verify_session_alive(on: Injection) -> None:
    """A user's program may give its session up, or retry too rarely to renew it."""
    if on.cluster.has(BROKERS) and has_session_ended(on):
        raise EnvironmentFailure(f"the session {on.session:#x} should have stayed alive, but has ended")
