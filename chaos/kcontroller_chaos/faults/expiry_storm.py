"""The `expiry_storm` fault, which ends every ZooKeeper session that a node opens.

Evidence: ZooKeeper's log shows the original session closed by a client, and for a broker also a later one.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, _background, parameter
from kcontroller_chaos.faults._links import RETRY_US
from kcontroller_chaos.faults._reactions import expiry_s, wait_reaction
from kcontroller_chaos.feed import Event
from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.injection import PROCESS, SESSION, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import ZNODES
from pytest_kcontroller.errors import EnvironmentFailure


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpiryStorm(Fault):
    """Ends the node's session, and every new session soon after it is created, until the fault is healed.

    The node never gets past its start-up: it wins an election and loses it, or registers and disappears again.
    """

    kind = "expiry_storm"
    needs = (ZNODES,)
    example = """\
[[faults]]
kind = "expiry_storm"
target = "controller"
pause_ms = 100
at_s = 2
duration_s = 2
"""
    ends_session = True
    claims = (PROCESS, SESSION)

    pause_ms: int = parameter(50, "time from creating a session to ending it", unit="ms", least=0, most=600_000)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.SessionEnd(),)

    async def inject(self, on: Injection) -> None:
        ended = await on.cluster.expire_session_server(on.node, on.session)
        _background.start(on, self._expire_repeatedly(on, ended))

    async def _expire_repeatedly(self, on: Injection, ended: int) -> None:
        while True:
            session = on.cluster.session(on.node)
            if session is None or not session.connected or session.session_id == ended:
                await on.clock.sleep_us(RETRY_US)
                continue
            await on.clock.sleep_us(self.pause_ms * 1000)
            try:
                ended = await on.cluster.expire_session_server(on.node)
            except EnvironmentFailure:  # already ended some other way; wait for the next session
                await on.clock.sleep_us(RETRY_US)

    async def observe(self, on: Injection) -> Evidence:
        """Waits in ZooKeeper's log until a client has closed the node's original session and a later one."""
        first = await on.wait_closed(by_client=True)
        return first | await wait_reaction(on, self._wait_later_close(on), expiry_s(on) + self.pause_ms / 1000)

    async def _wait_later_close(self, on: Injection) -> Evidence:
        second = await on.feed.wait(lambda e: self._closes_later_session(on, e), since=on.since)
        return {"then": second["session"], "then_us": second["t_us"]}

    def _closes_later_session(self, on: Injection, event: Event) -> bool:
        closed = event["kind"] == ZkTxn.kind and event["type"] == "close-session" and event["cxid"] != 0
        return closed and event["session"] in self._granted_since(on)

    def _granted_since(self, on: Injection) -> list[str]:
        granted = [hex(session.session_id) for session in on.cluster.sessions(on.node)]
        return granted[granted.index(hex(on.session)) + 1 :] if hex(on.session) in granted else []

    async def verify_active(self, on: Injection) -> None:
        _background.verify_running(on)

    async def heal(self, on: Injection) -> None:
        await _background.stop(on)

    def within_s(self, on: Injection) -> float:
        return expiry_s(on) + self.pause_ms / 1000 + 5
