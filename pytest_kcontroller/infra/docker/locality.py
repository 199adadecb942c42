"""Finds out what a Docker engine shares with this process, without starting a container."""

import contextlib
import ipaddress
import os
import platform
import socket
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import psutil

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.containers import LOOPBACK, engine, engine_url
from pytest_kcontroller.infra.docker.diagnosis import (
    ADDRESS_VARIABLE,
    REMEDY,
    ROOTLESS,
    SELINUX,
    SET_ADDRESS,
    engine_info,
)
from pytest_kcontroller.runtime.platforms import LINUX

ENGINE_PROGRAMS = ("dockerd", "containerd", "podman")
ALL_INTERFACES = "0.0.0.0"
DESKTOP_HOST = "host.docker.internal"
"""The name by which a container of Docker Desktop reaches the loopback of the user's machine."""


@dataclass(frozen=True, slots=True)
class Locality:
    """What an engine shares with this process. A port that it publishes on `interface` is reachable at `host`."""

    shares_files: bool = True
    shares_network: bool = True
    host: str = LOOPBACK
    interface: str = LOOPBACK


LOCAL = Locality()


def find_locality() -> Locality:
    """Raises MissingExtraError or EnvironmentFailure."""
    with engine() as client:
        info = engine_info(client)
        if _runs_here(info):
            return Locality(shares_files=not _denies_mounts(info), shares_network=not _is_rootless(info))
        host, interface = _route(client, info)
    return Locality(shares_files=False, shares_network=False, host=host, interface=interface)


def require_local_engine() -> None:
    """Raises EnvironmentFailure if the `docker` backend cannot work on the engine.

    The backend signals containers by pid, and compares their monotonic clocks with its own.
    """
    with engine() as client:
        info = engine_info(client)
    if not _runs_here(info):
        raise not_local_error()
    if _is_rootless(info):
        what = "the docker backend cannot reach the network and the files of a rootless engine's containers"
        raise EnvironmentFailure(what, hint=REMEDY)


def not_local_error() -> EnvironmentFailure:
    """Returns the error for containers whose pids are not valid here. A signal would reach an unrelated process."""
    return EnvironmentFailure(
        "the docker backend cannot see the processes of its containers: the Docker engine is in a virtual machine or "
        "on another host, or this program runs in a container without --pid=host --network=host",
        hint="use the process backend, or the runner: `kcontroller runner --docker -- COMMAND`",
    )


def _runs_here(info: Mapping[str, Any]) -> bool:
    """Whether the engine runs in this pid namespace. A host name alone cannot tell: a container may have any."""
    if not LINUX:
        return False
    has_other_name = info.get("Name") not in (None, socket.gethostname())
    has_other_kernel = info.get("KernelVersion") not in (None, platform.release())
    if has_other_name and (has_other_kernel or _is_desktop(info) or not _is_own(_engine_host())):
        return False
    if not os.access("/proc/1/status", os.R_OK):  # the mount option hidepid hides other users' processes
        return not has_other_name
    return any(_is_engine_process(pid) for pid in psutil.pids())


def _is_engine_process(pid: int) -> bool:
    try:
        lines = Path(f"/proc/{pid}/status").read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return False
    name = lines[0].removeprefix("Name:").strip()
    is_in_nested_namespace = any(line.startswith("NSpid:") and len(line.split()) > 2 for line in lines)
    return name.startswith(ENGINE_PROGRAMS) and not is_in_nested_namespace


def _is_desktop(info: Mapping[str, Any]) -> bool:
    return str(info.get("OperatingSystem")).startswith("Docker Desktop")


def _is_rootless(info: Mapping[str, Any]) -> bool:
    """A process that has entered a rootless engine's namespaces is root there, and shares everything with it."""
    return ROOTLESS in (info.get("SecurityOptions") or ()) and os.geteuid() != 0


def _denies_mounts(info: Mapping[str, Any]) -> bool:
    if SELINUX not in (info.get("SecurityOptions") or ()):
        return False
    with contextlib.suppress(OSError):
        return Path("/sys/fs/selinux/enforce").read_bytes().startswith(b"1")
    return False


def _route(client: Any, info: Mapping[str, Any]) -> tuple[str, str]:
    """Returns `host` and `interface` for an engine that runs elsewhere."""
    if chosen := os.environ.get(ADDRESS_VARIABLE):
        host = _resolve(chosen, where=ADDRESS_VARIABLE)
        return host, host if ipaddress.ip_address(host).is_loopback else ALL_INTERFACES
    if not _is_own(_engine_host()):
        host = _resolve(_engine_host(), where=engine_url())
        return host, LOOPBACK if _is_desktop(info) else host
    gateway = _own_gateway(client)
    if not gateway:
        return LOOPBACK, LOOPBACK
    if _is_desktop(info):
        return _resolve(DESKTOP_HOST, where=engine_url()), LOOPBACK
    return gateway, gateway


def _engine_host() -> str:
    """Returns the host in the engine's URL, or LOOPBACK for a Unix socket."""
    url = engine_url()
    if "unix:" in url:
        return LOOPBACK
    return urlsplit(url if "://" in url else f"tcp://{url}").hostname or LOOPBACK


def _resolve(name: str, *, where: str) -> str:
    try:
        return socket.gethostbyname(name)
    except OSError, UnicodeError:
        raise EnvironmentFailure(f"{name!r} has no IPv4 address", where=where, hint=SET_ADDRESS) from None


def _is_own(host: str) -> bool:
    try:
        address = str(socket.getaddrinfo(host, None)[0][4][0])
    except OSError:  # such as an alias in SSH's configuration
        return False
    return ipaddress.ip_address(address).is_loopback or address in _own_addresses()


def _own_addresses() -> set[str]:
    """Returns the IP and MAC addresses of this process's network interfaces."""
    return {entry.address for entries in psutil.net_if_addrs().values() for entry in entries}


def _own_gateway(client: Any) -> str:
    """Returns the address of the engine's host if this process is in one of the engine's networks, or else ""."""
    from docker.errors import DockerException

    try:
        containers = client.api.containers()
    except DockerException, OSError:  # a proxy in front of the engine may forbid this request
        return ""
    own = _own_addresses()
    for container in containers:
        settings = container.get("NetworkSettings") or {}
        for network in (settings.get("Networks") or {}).values():
            if network.get("Gateway") and {network.get("IPAddress"), network.get("MacAddress")} <= own:
                return str(network["Gateway"])
    return ""
