"""Explains why containers fail with SELinux, a rootless engine, or an engine on another host (Docker-in-Docker).

Each of these setups can be configured to work. So an engine's settings give only notes, and errors need a seen failure.
"""

from __future__ import annotations

import socket
from pathlib import Path
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure

WITHOUT_CONTAINERS = "use the process backend with the embedded ZooKeeper and toxiproxy, which need no engine"
REMEDY = f"{WITHOUT_CONTAINERS}; or run this directly on the host of an engine that runs as root"
SECURITY_LIMITS = {
    "name=selinux": "the engine uses SELinux, which, if enforcing, denies containers access to mounted directories",
    "name=rootless": "the engine is rootless, so its own network and user ids can keep an ensemble, toxiproxy and "
    "nodes from working in containers",
}
MISSING_SOURCE = "bind source path does not exist: "


def engine_limits(client: Any) -> list[str]:
    """Describes what may keep containers from working with this engine."""
    info = _info(client)
    limits = _security_limits(info)
    name = info.get("Name")
    if name and name != socket.gethostname():
        limits.append(
            f"the engine is on another host ({name}), as with Docker-in-Docker or a mounted socket, so containers "
            "work only if it shares this machine's directories and 127.0.0.1"
        )
    return limits


def denial_note(client: Any, container: Any) -> str:
    """Returns the likely cause if an exited container was denied access to a file, or else an empty string."""
    from docker.errors import DockerException

    limits = _security_limits(_info(client))
    if not limits:
        return ""
    try:
        output = container.logs(tail=50).lower()
    except (DockerException, OSError):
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
    return EnvironmentFailure(f"the Docker engine failed: {reason}")


def _security_limits(info: dict[str, Any]) -> list[str]:
    options = info.get("SecurityOptions") or ()
    return [limit for option, limit in SECURITY_LIMITS.items() if option in options]


def _info(client: Any) -> dict[str, Any]:
    from docker.errors import DockerException

    try:
        return dict(client.info())
    except (DockerException, OSError):  # a proxy in front of the engine may forbid this request
        return {}
