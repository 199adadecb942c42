"""The `zookeeper_pause` fault, which suspends ZooKeeper servers with SIGSTOP."""

from kcontroller_chaos.faults._zookeeper import RoleFault, modes, servers_of
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import ZooKeepers
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.process_states import PAUSED


class PauseServer(RoleFault):
    """Pauses one or all ZooKeeper servers with SIGSTOP, like a long GC pause. Connections stay open. Healing sends
    SIGCONT.
    """

    kind = "zookeeper_pause"
    example = """\
[[faults]]
kind = "zookeeper_pause"
server = "leader"
at_s = 2
duration_s = 4
"""

    async def inject_server(self, servers: ZooKeepers, server: int) -> None:
        await servers.pause_zookeeper(server)

    async def probe(self, on: Injection) -> Evidence | None:
        """Checks that the kernel shows the servers as stopped and that they do not respond."""
        states = [servers_of(on).zookeeper_state(server) for server in on.kept]
        if any(state != PAUSED for state in states):
            return None
        reported = await modes(on)
        return {"state": PAUSED, "answers": False} if not any(reported[server] for server in on.kept) else None

    async def verify_active(self, on: Injection) -> None:
        for server in on.kept:
            if (state := servers_of(on).zookeeper_state(server)) != PAUSED:
                status = "has exited" if state is None else f"is running again (state {state})"
                raise EnvironmentFailure(f"ZooKeeper server {server} was paused, but {status}")
