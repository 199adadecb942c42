"""Computes the placeholder values of a node that runs a user's program."""

from collections.abc import Mapping, Sequence

from pytest_kcontroller.cluster.contract import CONTROL_PLANE
from pytest_kcontroller.cluster.nodes.base import NodeContext
from pytest_kcontroller.cluster.program import Program
from pytest_kcontroller.model.cluster import Address


def placeholder_values(context: NodeContext, program: Program, node: int, nodes: Sequence[int]) -> Mapping[str, object]:
    """Returns the values for `node` in a cluster of `nodes`."""
    host = context.host
    links = context.host.links
    settings = context.cluster.settings
    advertised = program.advertises

    def address(peer: int, port: str) -> Address:
        if peer == node:
            return links.port_address(node, port)
        return links.advertised(peer, port) if advertised else links.address(str(node), str(peer), CONTROL_PLANE)

    values: dict[str, object] = {
        "zk": links.connect_string(node),
        "id": node,
        "rack": settings.rack_of(node) or "",
        **{f"peer:{peer}": address(peer, "") for peer in nodes},
        "python": host.python,
        "session_timeout_ms": settings.session_timeout_ms,
    }
    for port in ("", *program.ports):
        suffix = f":{port}" if port else ""
        values[f"port{suffix}"] = links.port_address(node, port).port
        if advertised:
            values[f"advertise{suffix}"] = links.advertised(node, port)
        if advertised or not port:
            values[f"peers{suffix}"] = ",".join(f"{peer}={address(peer, port)}" for peer in nodes)
    return values
