"""Names proxies on a shared toxiproxy server after their owner, so that `kcontroller gc` can recognize orphans."""

import hashlib
import re
from dataclasses import dataclass

from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.supervision.processes import host, owner_alive, session_id

NAME = re.compile(r"kcontroller-(\d+-\d+)-([0-9a-f]{8})-\d+(-[0-9a-z]+){3}")
"""A proxy name: session id, machine, cluster number within the session, and link."""


def prefix(number: int) -> str:
    """Returns the name prefix for the proxies of one cluster of this process."""
    return f"kcontroller-{session_id()}-{_machine()}-{number}-"


def _machine() -> str:
    return hashlib.sha256(host().encode()).hexdigest()[:8]


@dataclass(frozen=True, slots=True)
class LeftoverProxy:
    """A proxy created by this package. `owner_alive` is False for an orphan, and always True for another machine's."""

    name: str
    session: str
    owner_alive: bool
    toxics: int


def leftover_proxies(client: ToxiproxyClient) -> list[LeftoverProxy]:
    """Returns the proxies that this package created, sorted by name. Raises what the client raises."""
    found = []
    for name, proxy in sorted(client.call("GET", "/proxies").items()):
        if (match := NAME.fullmatch(name)) is not None:
            session, machine = match.group(1, 2)
            lives = machine != _machine() or owner_alive(session)
            found.append(LeftoverProxy(name, session, lives, len(proxy["toxics"])))
    return found
