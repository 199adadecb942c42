"""The `bounce` fault, which kills a node and restarts it before its old session expires.

Evidence: the process died of the signal, and the successor of a broker got a session before the old one expired.
"""

from collections.abc import Sequence

from kcontroller_chaos import effects
from kcontroller_chaos.faults._processes import (
    SIGKILLED,
    START_TIMEOUT_S,
    SignalFault,
    affects_session,
    exit_evidence,
    restart_node,
    wait_exit,
    wait_next_session,
    wait_ready,
)
from kcontroller_chaos.faults._reactions import expiry_s, wait_session_end
from kcontroller_chaos.injection import PROCESS, SESSION, TASKS, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import EnvironmentFailure, StartError


class Bounce(SignalFault):
    """Kills a node with SIGKILL and restarts it at once, while its old session still owns the broker registration."""

    kind = "bounce"
    example = """\
[[faults]]
kind = "bounce"
target = "leader-of:orders-0"
at_s = 2
"""
    ends_session = ends_process = interruptible = True
    exit_statuses = (SIGKILLED,)
    claims = (PROCESS, SESSION, TASKS)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.Exit(),)

    def allowed_exit_statuses(self, cluster: Cluster) -> tuple[int, ...]:
        return (*self.exit_statuses, *cluster.conflict_statuses)

    async def inject(self, on: Injection) -> None:
        await self._signalled(on).kill(on.node)
        await on.cluster.launch(on.node)

    async def observe(self, on: Injection) -> Evidence:
        """Checks in ZooKeeper's log that a broker's new session was created before the old one expired.

        A KRaft controller logs nothing of the new process until then.
        """
        ended = await wait_exit(on, SIGKILLED)
        if not on.cluster.has(BROKERS) or not on.cluster.has(ZNODES):
            expiry = await wait_session_end(on, by_client=False) if affects_session(on) else {}
            return exit_evidence(ended) | expiry | {"restarted": True}
        if not affects_session(on):
            return exit_evidence(ended)
        created = await wait_next_session(on)
        closed = await on.feed.wait(
            lambda e: on.is_close(e, by_client=True) or on.is_close(e, by_client=False), since=on.since
        )
        if closed["cxid"] and on.optional:  # the close was already on its way, as at the end of a shutdown
            return exit_evidence(ended)
        if closed["cxid"]:
            raise EnvironmentFailure(f"the old session {on.session:#x} was closed by a client instead of expiring")
        if closed["zxid"] < created["zxid"]:
            took_ms = (created["t_us"] - ended["t_us"]) // 1000
            raise EnvironmentFailure(
                f"node {on.node} came back after its old session {on.session:#x} had expired: it took {took_ms} ms "
                f"to start, and the session timeout is {on.cluster.session_timeout_ms} ms",
                hint="set `session_timeout_ms` to several times the node's start-up time",
            )
        return {
            **exit_evidence(ended),
            "new_session": created["session"],
            "new_zxid": created["zxid"],
            "zxid": closed["zxid"],
            "session": closed["session"],
            "t_us": created["t_us"],
        }

    async def heal(self, on: Injection) -> None:
        """Restarts the node again if it exited because its old session still held the registration."""
        try:
            if on.node in on.cluster.all_running:
                await wait_ready(on)
        except StartError:
            if on.node in on.cluster.all_running:
                raise
        if on.node not in on.cluster.all_running:
            await restart_node(on)

    def within_s(self, on: Injection) -> float:
        return expiry_s(on) + START_TIMEOUT_S
