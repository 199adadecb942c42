"""The placeholders of a command, and their values in a running cluster."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import TYPE_CHECKING

from pytest_kcontroller.cluster.capabilities import ZNODES
from pytest_kcontroller.cluster.program.placeholders import general

if TYPE_CHECKING:
    from pytest_kcontroller.cluster.real.cluster import RealCluster

CREDENTIALS = {"sasl_user": "sasl.username", "sasl_password": "sasl.password", "ca_file": "ssl.ca.location"}
"""The placeholders that only a secure cluster has, each with its name in librdkafka."""
OTHER_PORT = "port:WORKLOAD"
OF_HEALTH_CHECKS = ("nodes", "nodes:NAME", "bootstrap", "security", "zk", "python", "dir", "seed")
PLACEHOLDERS = (*OF_HEALTH_CHECKS, "process", "port", OTHER_PORT, *CREDENTIALS)


def named_ports(used: Iterable[str]) -> dict[str, str]:
    """Maps each placeholder such as `port:command-0` to the copy that it names, such as `command-0/0`."""
    copies = {}
    for name in sorted(used):
        if general(name) == OTHER_PORT:
            target = name.removeprefix("port:")
            copies[name] = target if "/" in target else f"{target}/0"
    return copies


def placeholder_values(cluster: RealCluster, owner: str, copy: int, used: set[str]) -> dict[str, object]:
    """Returns the values for one copy of a workload. Only the `used` ports are reserved."""
    values = _cluster_values(cluster)
    values |= {"python": sys.executable, "process": copy, "dir": cluster.host.work / owner}
    listeners = named_ports(used) | ({"port": f"{owner}/{copy}"} if "port" in used else {})
    return values | {name: cluster.links.workload_port(listener) for name, listener in listeners.items()}


def _cluster_values(cluster: RealCluster) -> dict[str, object]:
    """Returns the placeholders that describe the cluster. The nodes' addresses lead over the client links."""
    program = cluster.settings.program
    links = cluster.links
    values: dict[str, object] = {"seed": cluster.settings.seed}
    if cluster.has(ZNODES):
        values["zk"] = cluster.host.zookeeper.connect_string
    values["bootstrap"] = bootstrap = ",".join(str(links.client_address(node)) for node in cluster.nodes)
    values["security"] = cluster.security.write_client_files(bootstrap)
    settings = cluster.security.client_config(bootstrap, "confluent-kafka")
    values |= {name: settings[setting] for name, setting in CREDENTIALS.items() if setting in settings}
    values["nodes"] = ",".join(f"{node}={links.client_address(node)}" for node in cluster.nodes)
    ports = () if program is None else program.ports
    for port in ports:
        values[f"nodes:{port}"] = ",".join(f"{node}={links.port_address(node, port)}" for node in cluster.nodes)
    return values
