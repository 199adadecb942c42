"""What the runner's container may access: nothing of the engine's host or, with `--docker`, all of it."""

import secrets
import socket
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

lazy from docker.types import Mount

from pytest_kcontroller.cli.container.entry import MOUNTED_SOCKET
from pytest_kcontroller.cli.container.lifetime import GRACE_S, owner_labels, supervised, uninterrupted
from pytest_kcontroller.cluster.hosts.local import SHARED_TEMP_VARIABLE
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker import WITHHELD_URL
from pytest_kcontroller.infra.docker.containers import DEFAULT_URL, engine_url
from pytest_kcontroller.infra.docker.diagnosis import ROOTLESS
from pytest_kcontroller.infra.timing import scaled

USER_ID = 10000
UNIX = "unix://"


@dataclass(frozen=True, slots=True)
class Isolation:
    """The project's copy is at `directory`, on the file system at `mount`. `options` are those of the Docker SDK."""

    user: int
    mount: Path
    directory: Path
    variables: Mapping[str, str]
    options: Mapping[str, Any]


@contextmanager
def unprivileged(root: Path) -> Iterator[Isolation]:
    """The copy has the project's own path, so printed paths are valid for the caller."""
    options = {"init": True, "cap_drop": ["ALL"], "security_opt": ["no-new-privileges"]}
    with supervised():
        yield Isolation(USER_ID, Path("/"), root, {"DOCKER_HOST": WITHHELD_URL}, options)


@contextmanager
def with_engine(client: Any) -> Iterator[Isolation]:
    """Mounts a volume at its own path on the engine's host, so that the backend's bind mounts below it resolve."""
    info = client.info()
    if ROOTLESS in (info.get("SecurityOptions") or ()):
        hint = "leave out --docker and use the process backend, or use an engine that runs as root"
        raise EnvironmentFailure("a rootless engine cannot share its processes", where="--docker", hint=hint)
    is_here = engine_url().startswith(UNIX) and info.get("Name") == socket.gethostname()
    url = engine_url() if is_here else DEFAULT_URL
    name = f"k{secrets.token_hex(2)}"  # short, because the paths of Unix sockets in the volume are limited
    with supervised(name, stop_s=round(scaled(GRACE_S))):  # the command must remove the containers that it started
        with uninterrupted():
            volume = client.volumes.create(name, labels=owner_labels())
        path = volume.attrs["Mountpoint"]
        mounts = [Mount(path, name), Mount(MOUNTED_SOCKET.as_posix(), url.removeprefix(UNIX), type="bind")]
        variables = {"DOCKER_HOST": DEFAULT_URL, "TMPDIR": path, SHARED_TEMP_VARIABLE: path}
        options = {"pid_mode": "host", "network_mode": "host", "mounts": mounts, "stop_signal": "SIGINT"}
        yield Isolation(0, Path(path), Path(path, "project"), variables, options)
