"""Finds and removes the containers, networks and volumes that dead owners left in the Docker engine."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.containers import HOST_LABEL, SESSION_LABEL, engine
from pytest_kcontroller.infra.supervision.processes import SESSION, host, owner_alive

LABEL_FILTER = {"label": SESSION_LABEL}


@dataclass(frozen=True, slots=True)
class Leftover:
    """A Docker object with a session label. `owner_alive` is False for an orphan, and always True for another machine's."""

    id: str
    name: str
    session: str
    owner_alive: bool


def leftover_containers() -> list[Leftover]:
    """Returns all containers with a session label, running or not, sorted by name. Raises what `engine` raises."""
    with engine() as client:
        # The low-level API needs one request. The high-level one inspects each container, which may be removed by then.
        found = client.api.containers(all=True, filters=LABEL_FILTER)
        return _leftovers((_container_name(item), item) for item in found)


def _container_name(item: Mapping[str, Any]) -> str:
    """A dead container may have lost its name. It then goes by its short id."""
    names = item.get("Names") or [item["Id"][:12]]
    return str(names[0]).lstrip("/")


def leftover_networks() -> list[Leftover]:
    """Returns all networks with a session label, sorted by name. Raises what `engine` raises."""
    with engine() as client:
        return _leftovers((item["Name"], item) for item in client.api.networks(filters=LABEL_FILTER))


def leftover_volumes() -> list[Leftover]:
    """Returns all volumes with a session label, sorted by name. Raises what `engine` raises."""
    with engine() as client:
        found = client.api.volumes(filters=LABEL_FILTER)["Volumes"] or []
        return _leftovers((item["Name"], {"Id": item["Name"], **item}) for item in found)


def _leftovers(labelled: Iterable[tuple[str, Mapping[str, Any]]]) -> list[Leftover]:
    found = []
    for name, item in labelled:
        session = item["Labels"][SESSION_LABEL]
        owner_host = item["Labels"].get(HOST_LABEL)
        if SESSION.fullmatch(session):
            found.append(Leftover(item["Id"], name, session, owner_host != host() or owner_alive(session)))
    return sorted(found, key=lambda leftover: leftover.name)


def remove_container(name: str) -> None:
    """Kills and removes a container and its anonymous volumes, if it exists. Raises EnvironmentFailure."""
    _remove("container", name, lambda client: client.containers.get(name).remove(force=True, v=True))


def remove_network(name: str) -> None:
    """Removes a network, if it exists. Raises EnvironmentFailure if it is in use."""
    _remove("network", name, lambda client: client.networks.get(name).remove())


def remove_volume(name: str) -> None:
    """Removes a volume, if it exists. Raises EnvironmentFailure if it is in use."""
    _remove("volume", name, lambda client: client.api.remove_volume(name))


def _remove(kind: str, name: str, remove: Callable[[Any], None]) -> None:
    from docker.errors import APIError, NotFound

    try:
        with engine() as client:
            remove(client)
    except NotFound:
        return
    except APIError as error:
        raise EnvironmentFailure(f"the {kind} cannot be removed: {error.explanation}", where=name) from None
