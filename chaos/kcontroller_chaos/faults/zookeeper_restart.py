"""The `zookeeper_restart` fault, which kills ZooKeeper servers and starts them again."""

from kcontroller_chaos.faults._zookeeper import RoleFault, all_exited, modes
from kcontroller_chaos.injection import Evidence, Injection


class RestartServer(RoleFault):
    """Kills one or all ZooKeeper servers with SIGKILL. Healing restarts them on their data."""

    kind = "zookeeper_restart"
    example = """\
[[faults]]
kind = "zookeeper_restart"
server = "all"
at_s = 2
duration_s = 1
"""

    async def probe(self, on: Injection) -> Evidence | None:
        """Checks that the processes have exited and that their ports do not respond."""
        reported = await modes(on)
        return {"answers": False} if all_exited(on) and not any(reported[server] for server in on.kept) else None
