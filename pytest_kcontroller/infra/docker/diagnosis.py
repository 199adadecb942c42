"""Explains why containers fail with SELinux, a rootless engine, or an engine on another host (Docker-in-Docker).

Each of these setups can be configured to work. So an engine's settings give only notes, and errors need a seen failure.
"""

import socket
from pathlib import Path
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure

WITHOUT_CONTAINERS = "use the process backend with the embedded ZooKeeper and toxiproxy, which need no engine"
REMEDY = f"{WITHOUT_CONTAINERS}; the runner puts them in one container: `kcontroller runner -- COMMAND`"
ADDRESS_VARIABLE = "KCONTROLLER_DOCKER_ADDRESS"
"""Names the address at which the published ports of a remote engine are reachable."""
SET_ADDRESS = f"set {ADDRESS_VARIABLE} to the name or IPv4 address at which this machine reaches the engine's host"
SELINUX = "name=selinux"
ROOTLESS = "name=rootless"
SECURITY_LIMITS = {
    SELINUX: "the engine uses SELinux, which, if enforcing, denies containers access to mounted directories",
    ROOTLESS: "the engine is rootless, so its own network and user ids can keep clusters and toxiproxy "
    "from working in containers",
}
MISSING_SOURCE = "bind source path does not exist: "


def engine_limits(client: Any) -> list[str]:
    """Describes what may keep containers from working with this engine."""
    info = engine_info(client)
    limits = _security_limits(info)
    name = info.get("Name")
    if name and name != socket.gethostname():
        limits.append(
            f"the engine is on another host ({name}), as with Docker-in-Docker or a mounted socket, which is "
            "enough for the ZooKeeper fixtures and the runner"
        )
    return limits


def denial_note(client: Any, container: Any) -> str:
    """Returns the likely cause if an exited container was denied access to a file, or else an empty string."""
    from docker.errors import DockerException

    limits = _security_limits(engine_info(client))
    if not limits:
        return ""
    try:
        output = container.logs(tail=50).lower()
    except DockerException, OSError:
        return ""
    if b"permission denied" not in output and b"accessdenied" not in output:
        return ""
    return f"kcontroller: {'; '.join(limits)}\n  -> {WITHOUT_CONTAINERS}"


def engine_failure(error: Exception) -> EnvironmentFailure:
    """Translates an error of the Docker SDK."""
    reason = str(getattr(error, "explanation", None) or error)
    source = reason.partition(MISSING_SOURCE)[2]
    if source and Path(source).exists():
        return EnvironmentFailure(
            f"the Docker engine cannot see {source}: it has its own files, as with Docker-in-Docker or a mounted socket",
            hint=REMEDY,
        )
    hint = SET_ADDRESS if "assign requested address" in reason else ""
    return EnvironmentFailure(f"the Docker engine failed: {reason}", hint=hint)


def _security_limits(info: dict[str, Any]) -> list[str]:
    options = info.get("SecurityOptions") or ()
    return [limit for option, limit in SECURITY_LIMITS.items() if option in options]


def engine_info(client: Any) -> dict[str, Any]:
    from docker.errors import DockerException

    try:
        return dict(client.info())
    except DockerException, OSError:  # a proxy in front of the engine may forbid this request
        return {}
