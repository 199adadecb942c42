"""Finds the processes, Docker objects, proxies and directories that sessions created. `KINDS` has a finder for each.

A finder also returns resources whose owner is still running, with `kept` set. It raises EnvironmentFailure if it cannot
search.
"""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import psutil

from pytest_kcontroller.cluster.hosts.local import short_temp_dir
from pytest_kcontroller.errors import EnvironmentFailure, MissingExtraError
from pytest_kcontroller.infra.docker.leftovers import Leftover as LeftInEngine
from pytest_kcontroller.infra.docker.leftovers import (
    leftover_containers,
    leftover_networks,
    leftover_volumes,
    remove_container,
    remove_network,
    remove_volume,
)
from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.proxy.server_choice import CHOICE_VARIABLE, URL_VARIABLE, configured_server
from pytest_kcontroller.infra.proxy.shared import leftover_proxies
from pytest_kcontroller.infra.supervision.directories import owner_of_temporary
from pytest_kcontroller.infra.supervision.processes import VARIABLE, Leftover, leftovers, owner_alive

LOCATION_VARIABLES = {
    **dict.fromkeys(("containers", "networks", "volumes"), ("DOCKER_HOST", "DOCKER_CONTEXT")),
    "proxies": (CHOICE_VARIABLE, URL_VARIABLE),
}
"""The environment variables that select where to search for leftovers, by kind of resource."""
KILL_TIMEOUT_S = 5.0
KILL_POLLS = 100


@dataclass(frozen=True, slots=True, kw_only=True)
class Item:
    """A leftover resource. `kept` is why not to remove it, or empty. `remove` returns an error message, or empty."""

    kind: str
    name: str
    session: str
    detail: str
    kept: str
    remove: Callable[[], str]


@dataclass(frozen=True, slots=True)
class Found:
    """The leftover resources of one kind, such as containers. `problem` says why they could not be listed."""

    kind: str
    items: tuple[Item, ...]
    problem: str = ""


def survey() -> list[Found]:
    """Lists the processes, Docker objects, proxies and directories that sessions created, in removal order."""
    return [_find(kind, finder) for kind, finder in KINDS.items()]


def _find(kind: str, finder: Callable[[], list[Item]]) -> Found:
    try:
        return Found(kind, tuple(finder()))
    except (EnvironmentFailure, MissingExtraError) as error:
        return Found(kind, (), error.what)


def _processes() -> list[Item]:
    ancestors = {os.getpid(), *(parent.pid for parent in psutil.Process().parents())}
    return [
        Item(
            kind="process",
            name=str(leftover.pid),
            session=leftover.session,
            detail=leftover.command,
            kept=_reason_to_keep(leftover),
            remove=partial(_kill, leftover),
        )
        for leftover in leftovers()
        if leftover.pid not in ancestors  # gc may have been started from a dead session's shell
    ]


def _reason_to_keep(leftover: Leftover) -> str:
    if leftover.owner_alive:
        return _owner_running(leftover.session)
    if _namespace(leftover.pid) != _namespace(os.getpid()):
        return "it runs in another pid namespace"
    return ""


def _namespace(pid: int) -> str:
    """Returns the process's pid namespace. Empty if the system has none or the process has exited."""
    try:
        return str(Path(f"/proc/{pid}/ns/pid").readlink())
    except OSError:
        return ""


def _kill(leftover: Leftover) -> str:
    """Sends SIGKILL, unless the pid has been reused by another process."""
    try:
        process = psutil.Process(leftover.pid)
        if process.environ().get(VARIABLE) != leftover.session:
            return ""
        process.kill()
        for _ in range(KILL_POLLS):
            if process.status() == psutil.STATUS_ZOMBIE:  # exited, but not yet reaped
                return ""
            with contextlib.suppress(psutil.TimeoutExpired):
                process.wait(KILL_TIMEOUT_S / KILL_POLLS)
    except psutil.NoSuchProcess:
        return ""
    except (psutil.AccessDenied, OSError, SystemError) as error:  # on macOS, environ() can raise the last two
        return f"could not be killed: {error}"
    return f"still running {KILL_TIMEOUT_S:g} s after SIGKILL"


def _in_engine(kind: str, find: Callable[[], list[LeftInEngine]], remove: Callable[[str], None]) -> list[Item]:
    return [
        Item(
            kind=kind,
            name=leftover.name,
            session=leftover.session,
            detail="",
            kept="its owner is running, on this machine or another that uses this engine"
            if leftover.owner_alive
            else "",
            remove=partial(_try_remove, remove, leftover.id),
        )
        for leftover in find()
    ]


def _try_remove(remove: Callable[[str], None], name: str) -> str:
    try:
        remove(name)
    except EnvironmentFailure as error:
        return error.what
    return ""


def _proxies() -> list[Item]:
    """Finds proxies on a configured toxiproxy server. A server that a cluster started exits with that cluster."""
    if (choice := configured_server()).kind != "url":
        return []
    url = choice.location
    with contextlib.closing(ToxiproxyClient(url)) as client:
        return [
            Item(
                kind="proxy",
                name=leftover.name,
                session=leftover.session,
                detail=f"on {url}, {leftover.toxics} toxics",
                kept="its owner is running, on this machine or another" if leftover.owner_alive else "",
                remove=partial(_remove_proxy, url, leftover.name),
            )
            for leftover in leftover_proxies(client)
        ]


def _remove_proxy(url: str, name: str) -> str:
    with contextlib.closing(ToxiproxyClient(url)) as client:
        try:
            if name in client.call("GET", "/proxies"):
                client.call("DELETE", f"/proxies/{name}")
        except EnvironmentFailure as error:
            return error.what
    return ""


def _directories() -> list[Item]:
    items = []
    for parent in sorted({Path(tempfile.gettempdir()), short_temp_dir()}):
        try:
            entries = [
                entry for entry in os.scandir(parent) if owner_of_temporary(entry.name) and _is_own_directory(entry)
            ]
        except OSError as error:
            raise EnvironmentFailure(f"{parent}: {error.strerror}") from None
        items += [_directory(parent / name) for name in sorted(entry.name for entry in entries)]
    return items


def _is_own_directory(entry: os.DirEntry[str]) -> bool:
    """Whether the entry is a real directory, not a symlink, that this user owns and that still exists."""
    try:
        return entry.is_dir(follow_symlinks=False) and entry.stat(follow_symlinks=False).st_uid == os.getuid()
    except FileNotFoundError:
        return False


def _directory(path: Path) -> Item:
    session = owner_of_temporary(path.name) or ""
    return Item(
        kind="directory",
        name=str(path),
        session=session,
        detail="",
        kept=_owner_running(session) if owner_alive(session) else "",
        remove=partial(_remove, path),
    )


def _remove(path: Path) -> str:
    try:
        shutil.rmtree(path)
    except FileNotFoundError:
        return ""
    except OSError as error:
        return f"could not be removed: {error}"
    return ""


def _owner_running(session: str) -> str:
    return f"its owner is running: pid {session.partition('-')[0]}"


KINDS: dict[str, Callable[[], list[Item]]] = {
    "processes": _processes,
    "containers": partial(_in_engine, "container", leftover_containers, remove_container),
    "networks": partial(_in_engine, "network", leftover_networks, remove_network),
    "volumes": partial(_in_engine, "volume", leftover_volumes, remove_volume),
    "proxies": _proxies,
    "directories": _directories,
}
"""The finder for each kind of resource. Directories come last, because a running process may still write to them."""
