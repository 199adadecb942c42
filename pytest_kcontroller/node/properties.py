"""Reads a node's settings from Kafka's server.properties."""

from pathlib import Path
from typing import Any

from pytest_kcontroller.broker.log_dir import log_dir_names
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.kafka_config import KAFKA_CONFIG
from pytest_kcontroller.utils.java_properties import parse_properties
from pytest_kcontroller.utils.text import int_or_none
from pytest_kcontroller.utils.text_files import read_bytes


def read_properties(path: Path) -> tuple[dict[str, Any], list[str]]:
    """Returns fields of NodeSettings, and the names of the properties that a built-in node ignores. Raises UsageError.

    The node serves every listener, but registers only the one between brokers.
    """
    values = parse_properties(read_bytes(path), str(path))
    try:
        settings = _required(values) | _listeners(values) | _directories(values)
    except UsageError as error:
        raise UsageError(error.what, where=str(path), hint=error.hint) from None
    if (timeout := values.pop("zookeeper.session.timeout.ms", None)) is not None:
        settings["session_timeout_ms"] = _integer(timeout)
    settings["rack"] = values.pop("broker.rack", None) or None
    settings["config"] = {key.name: values.pop(key.name) for key in KAFKA_CONFIG if key.name in values}
    return settings, sorted(values)


def _integer(text: str) -> int | str:
    """Leaves other text to NodeSettings, which rejects it."""
    return text if (number := int_or_none(text)) is None else number


def _required(values: dict[str, str]) -> dict[str, Any]:
    for name in ("broker.id", "zookeeper.connect", "listeners"):
        if not values.get(name):
            raise UsageError(f"`{name}` is missing", hint="add it")
    return {"node_id": _integer(values.pop("broker.id")), "zookeeper": values.pop("zookeeper.connect")}


def _listeners(values: dict[str, str]) -> dict[str, Any]:
    listeners, advertised = (_by_name(values.pop(key, ""), "://") for key in ("listeners", "advertised.listeners"))
    protocols = _by_name(values.pop("listener.security.protocol.map", ""), ":")
    for name, address in listeners.items():
        if protocols.get(name, name) != "PLAINTEXT":
            raise UsageError(
                f"the listener {name} is not PLAINTEXT", hint="remove it: a built-in node has no TLS or SASL"
            )
        if address.startswith(":"):
            raise UsageError(f"the listener {name} has no host", hint=f"write {name}://127.0.0.1{address}")
    if (name := values.pop("inter.broker.listener.name", "PLAINTEXT").upper()) not in listeners:
        raise UsageError(f"`listeners` has no {name}", hint="add it, or set `inter.broker.listener.name`")
    return {"listen": listeners.pop(name), "advertise": advertised.get(name), "also_listen": tuple(listeners.values())}


def _by_name(text: str, separator: str) -> dict[str, str]:
    entries = (entry.strip().partition(separator) for entry in text.split(",") if entry.strip())
    return {name.upper(): value for name, _, value in entries}


def _directories(values: dict[str, str]) -> dict[str, Any]:
    text = values.pop("log.dirs", "") or values.pop("log.dir", "")
    if not (paths := [Path(directory.strip()) for directory in text.split(",") if directory.strip()]):
        return {}
    root = paths[0].parent if len(paths) > 1 else paths[0]
    if paths != [root / name for name in log_dir_names(len(paths))]:
        hint = "use one directory, or DIR/log-dir-0,DIR/log-dir-1 and so on"
        raise UsageError("a built-in node cannot use these `log.dirs`", hint=hint)
    return {"directory": str(root), "log_dirs": len(paths)}
