"""Runs a container and removes it when its owner dies, as supervisor.py does for a process.

    python -m pytest_kcontroller.infra.docker.container_supervisor OWNER_FD STATUS_FD

The ContainerSpec is in the environment variable SPEC_VARIABLE. OWNER_FD is the read end of a pipe whose write end only
the owner holds. A byte on it stops the container; end of file means that the owner died, and also removes the spec's
`cleanup` directories. STATUS_FD gets JSON lines: `phase`; then `pid`, `local`, `host`, `port` and `published`,
and `status` when the container exits; or, at any point, `error` and `hint`. The container's output is copied to this
process's.
"""

import contextlib
import json
import os
import shutil
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.docker.containers import (
    DISK_MB,
    SPEC_VARIABLE,
    ContainerSpec,
    engine,
    ignore_missing,
    labels,
    pull,
)
from pytest_kcontroller.infra.docker.diagnosis import REMEDY, SET_ADDRESS, denial_note, engine_failure
from pytest_kcontroller.infra.docker.reachability import is_unreachable, listens
from pytest_kcontroller.infra.docker.supervised_container import SIGNAL_BASE
from pytest_kcontroller.infra.supervision.supervisor import ready
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.atomic_files import write_atomically

LOG_FLUSH_S = 5.0
PUBLISH_S = 30.0
"""How long the engine may take to list a published port. Docker Desktop does so after the start (moby #42860)."""
POLL_S = 0.1


def main() -> int:
    owner = int(sys.argv[1])
    status = int(sys.argv[2])
    spec = ContainerSpec.decode(os.environ[SPEC_VARIABLE])
    with supervising(status):
        report_to(status, phase="connecting to the Docker engine")
        with engine() as client:
            if spec.adopted:
                ready(owner)
                remove_adopted(client, spec)
            else:
                get_image(client, spec, status)
                if not ready(owner, limit_s=0):  # the owner has neither died nor asked to stop
                    run(client, spec, owner, status)
    if not os.read(owner, 1):  # the owner died
        for directory in spec.cleanup:
            shutil.rmtree(directory, ignore_errors=True)
    return 0


@contextlib.contextmanager
def supervising(status: int) -> Iterator[None]:
    """Ignores SIGINT and SIGTERM, which the owner handles, and reports Docker errors in the block on `status`."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    from docker.errors import DockerException

    try:
        yield
    except (EnvironmentFailure, UsageError) as error:
        report_to(status, error=error.what, hint=error.hint)
    except (DockerException, OSError) as error:
        failure = engine_failure(error)
        report_to(status, error=failure.what, hint=failure.hint)


def get_image(client: Any, spec: ContainerSpec, status: int) -> None:
    from docker.errors import APIError, ImageNotFound

    image = spec.image
    try:
        client.images.get(image)
        return
    except ImageNotFound:
        report_to(status, phase=f"pulling the image {image}")
    try:
        pull(client, image)
    except APIError as error:
        alternative = f", or choose another image ({spec.image_option})" if spec.image_option else ""
        raise EnvironmentFailure(
            f"the image {image} is not available locally and cannot be pulled: {error.explanation}",
            hint=f"try `docker pull {image}`{alternative}",
        ) from None


def run(client: Any, spec: ContainerSpec, owner: int, status: int) -> None:
    """Runs the container until it exits, or until the owner asks to stop it or dies."""
    report_to(status, phase="starting the container")
    with created(client, spec) as container, archiving(container, spec):
        output = container.attach(stream=True, demux=True)  # before the start, to miss no output
        container.start()
        ports = wait_for_ports(container, spec, owner)
        wake_read, wake_write = os.pipe()
        threads = [
            copying := threading.Thread(target=copy_log, args=(output,), daemon=True),
            threading.Thread(target=wait_exit, args=(container, copying, status, wake_write), daemon=True),
        ]
        for thread in threads:
            thread.start()
        if ports is not None:
            pid = container.attrs["State"]["Pid"]
            local = is_local(pid, container.id)
            published = ports.pop(spec.port, 0)
            report_to(status, pid=pid, local=local, host=spec.host, port=published, published=list(ports.items()))
            if published:
                is_listening = partial(listens, container, spec.port, pid if local else None)
                watch = partial(watch_port, spec, published, is_listening, owner, status)
                threading.Thread(target=watch, daemon=True).start()
        if owner in ready(owner, wake_read):
            container.stop(timeout=spec.stop_s)
        for thread in threads:
            thread.join(LOG_FLUSH_S)


@contextlib.contextmanager
def created(client: Any, spec: ContainerSpec) -> Iterator[Any]:
    """Creates the container and removes it afterwards. Disks are removed even if the engine rejects the container."""
    try:
        container = client.containers.create(
            spec.image,
            list(spec.command) or None,
            entrypoint=[spec.entrypoint] if spec.entrypoint else None,
            name=spec.name,
            environment=dict(spec.environment),
            **_network(client, spec),
            mounts=[*_bind_mounts(spec), *_disks(spec)],
            labels=labels(spec.network),
            user=spec.user or None,
            group_add=list(spec.groups) or None,
            working_dir=spec.directory or None,
            init=spec.init,
        )
        try:
            yield container
        finally:
            remove(container)
    finally:
        remove_disks(client, spec)


@contextlib.contextmanager
def archiving(container: Any, spec: ContainerSpec) -> Iterator[None]:
    """Restores the spec's `archives` before the block, and saves them after it. An archive is never old or partial."""
    archives = {Path(archive): directory for archive, directory in spec.archives.items()}
    for archive, directory in archives.items():
        if archive.exists():
            with archive.open("rb") as saved:
                container.put_archive(str(Path(directory).parent), saved)
            archive.unlink()
    yield
    for archive, directory in archives.items():
        with ignore_missing(), contextlib.suppress(FileNotFoundError):  # the container or the local directory is gone
            chunks, _ = container.get_archive(directory)
            with write_atomically(archive) as file:
                file.writelines(chunks)


def _bind_mounts(spec: ContainerSpec) -> list[Any]:
    """Returns the bind mounts. Uses `--mount`, because `--volume` would recreate a just-removed directory as root."""
    from docker.types import Mount

    writable = [Mount(target, source, type="bind") for source, target in spec.volumes.items()]
    return writable + [Mount(target, source, type="bind", read_only=True) for source, target in spec.read_only.items()]


def _disks(spec: ContainerSpec) -> list[Any]:
    from docker.types import DriverConfig, Mount

    options = f"size={DISK_MB}m,mode=0700"
    if spec.user and spec.disks:
        uid, gid = spec.user.split(":")
        options += f",uid={uid},gid={gid}"
    driver = DriverConfig("local", {"type": "tmpfs", "device": "tmpfs", "o": options})
    mount_options = {"type": "volume", "no_copy": True, "driver_config": driver, "labels": labels(spec.network)}
    return [Mount(target, name, **mount_options) for name, target in spec.disks.items()]


def _network(client: Any, spec: ContainerSpec) -> dict[str, Any]:
    if spec.host_network:
        return {"network_mode": "host"}
    ports: dict[str, tuple[str, int | None]] = {f"{port}/tcp": (spec.interface, None) for port in spec.more_ports}
    if spec.port:
        ports[f"{spec.port}/tcp"] = (spec.interface, spec.published)
    if not spec.network:
        return {"ports": ports}
    endpoint = client.api.create_endpoint_config(ipv4_address=spec.ip)
    return {"ports": ports, "network": spec.network, "networking_config": {spec.network: endpoint}}


def wait_for_ports(container: Any, spec: ContainerSpec, owner: int) -> dict[int, int] | None:
    """Maps each of the spec's ports to its published port. Raises EnvironmentFailure after PUBLISH_S.

    Returns None if the container exits first, or if the owner asks to stop it or dies.
    """
    limit_s = scaled(PUBLISH_S)
    waited_s = 0.0
    while True:
        container.reload()
        if not container.attrs["State"]["Pid"]:
            return None
        ports = {port: _published(container, spec, port) for port in (spec.port, *spec.more_ports) if port}
        missing = [port for port in ports if not ports[port]]
        if not missing:
            return ports
        if waited_s >= limit_s:
            what = f"the Docker engine did not publish the container's port {missing[0]} within {limit_s:g} s"
            raise EnvironmentFailure(what, hint=f"restart the engine, or {REMEDY}")
        if ready(owner, limit_s=POLL_S):
            return None
        waited_s += POLL_S


def _published(container: Any, spec: ContainerSpec, port: int) -> int:
    """Returns the port on the spec's `host` at which the container's `port` is reachable, or 0 if none is listed."""
    if spec.host_network:
        return port
    bindings = (container.ports or {}).get(f"{port}/tcp")
    return int(bindings[0]["HostPort"] or 0) if bindings else 0


def remove(container: Any) -> None:
    """Removes the container, unless it is already removed or being removed."""
    with ignore_missing():
        container.remove(force=True, v=True)


def remove_adopted(client: Any, spec: ContainerSpec) -> None:
    with ignore_missing():
        container = client.containers.get(spec.name)
        container.stop(timeout=spec.stop_s)
        remove(container)
    remove_disks(client, spec)


def remove_disks(client: Any, spec: ContainerSpec) -> None:
    """Removes the spec's disks that no other container uses. The supervisor of a disk's last user removes it."""
    for name in spec.disks:
        with ignore_missing():
            client.api.remove_volume(name)


def copy_log(output: Any) -> None:
    for stdout, stderr in output:
        for chunk, stream in ((stdout, sys.stdout.buffer), (stderr, sys.stderr.buffer)):
            if chunk:
                stream.write(chunk)
                stream.flush()


def watch_port(spec: ContainerSpec, port: int, is_listening: Callable[[], bool], owner: int, status: int) -> None:
    """Reports an error if the container's server listens, but not on this machine."""
    if is_unreachable(port, is_listening, owner, spec.host):
        error = (
            f"it listens in its container, but not on {spec.host}:{port} here: the Docker engine has its own network, "
            "as with Docker-in-Docker, a mounted socket or rootless Docker"
        )
        report_to(status, error=error, hint=SET_ADDRESS if spec.archives else REMEDY)


def wait_exit(container: Any, copying: threading.Thread, status: int, wake: int) -> None:
    """Reports the container's exit status once its last output is in the log."""
    code = container.wait()["StatusCode"]
    copying.join(LOG_FLUSH_S)
    if 0 < code < SIGNAL_BASE and (note := denial_note(container.client, container)):
        os.write(sys.stderr.fileno(), f"{note}\n".encode())  # a StartError quotes the end of the log
    report_to(status, status=code)
    os.write(wake, b"e")


def is_local(pid: int, container_id: str) -> bool:
    """Returns whether the local process `pid` is in this container, judging by its control group or hostname mount."""
    for name, mark in (("cgroup", container_id), ("mountinfo", f"{container_id}/hostname")):
        with contextlib.suppress(OSError):
            if mark.encode() in Path(f"/proc/{pid}/{name}").read_bytes():
                return True
    return False


def report_to(fd: int, **report: object) -> None:
    with contextlib.suppress(BrokenPipeError):  # the owner died; the supervisor sees that on OWNER_FD
        os.write(fd, json.dumps(report).encode() + b"\n")


if __name__ == "__main__":
    sys.exit(main())
