"""A cluster's node ids and racks, validated in the same way for markers, campaigns and `kcontroller up`."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model import lookalike_racks

__all__ = ["MAX_NODES", "MAX_NODE_ID", "MAX_RACK_LENGTH", "Topology", "TopologyError", "topology_of"]

MAX_NODES = 200
"""The largest cluster. Each link needs its own loopback address, 127.plane.source.target."""
MAX_NODE_ID = 2**31 - 1
"""A broker id is an int32 in Kafka's protocol."""
MAX_RACK_LENGTH = 255


class TopologyError(UsageError):
    """`nodes` or `racks` is invalid. The caller adds the location.

    `key` is the name of the invalid one, and `problem` the message for a location that already names it.
    """

    def __init__(self, key: str, problem: str, hint: str, *, names_key: bool = False) -> None:
        self.key = key
        self.problem = problem
        super().__init__(problem if names_key else f"{key}: {problem}", hint=hint)


@dataclass(frozen=True, slots=True)
class Topology:
    """The ids of a cluster's initial nodes, in ascending order, and the rack of each node that has one."""

    ids: tuple[int, ...]
    racks: Mapping[int, str]


def topology_of(nodes: object, racks: object = None, *, stored: bool = False) -> Topology:
    """Validates `nodes`, a count or a list of ids, and `racks`, a mapping from id to name. Raises TopologyError.

    A key of `racks` may be a decimal string, as in TOML and JSON. `stored` data may have racks that look the same.
    """
    ids = _ids_of(nodes)
    by_node = {} if racks is None else _racks_of(racks, ids)
    if not stored and (what := lookalike_racks.describe_lookalikes(by_node.values())):
        raise TopologyError("racks", what, lookalike_racks.HINT)
    return Topology(ids, by_node)


def _ids_of(nodes: object) -> tuple[int, ...]:
    expected = f"must be an integer from 1 to {MAX_NODES}, or a list of ids such as [1001, 1002, 1003]"
    if type(nodes) is int and 1 <= nodes <= MAX_NODES:
        return tuple(range(nodes))
    if not isinstance(nodes, list | tuple | range) or not nodes:
        raise TopologyError("nodes", f"nodes={nodes!r}", expected, names_key=True)
    if nodes[MAX_NODES:]:
        raise TopologyError("nodes", f"more than {MAX_NODES} ids", f"list at most {MAX_NODES} ids")
    for node in nodes:
        if type(node) is not int or not 0 <= node <= MAX_NODE_ID:
            raise TopologyError("nodes", f"{node!r} is not an id", f"use integers from 0 to {MAX_NODE_ID}")
    if repeated := [node for node, count in Counter(nodes).items() if count > 1]:
        raise TopologyError("nodes", f"the id {repeated[0]} is repeated", "list each id once")
    return tuple(sorted(nodes))


def _racks_of(racks: object, ids: tuple[int, ...]) -> dict[int, str]:
    if not isinstance(racks, Mapping):
        hint = f'must map node ids to rack names, such as {ids[0]} to "a"'
        raise TopologyError("racks", f"racks={racks!r}", hint, names_key=True)
    by_text = {str(node): node for node in ids}
    found: dict[int, str] = {}
    for key, name in racks.items():
        if (node := by_text.get(str(key))) is None:
            hint = f"the keys are node ids: {', '.join(by_text)}"
            raise TopologyError("racks", f"{key!r} is not a node of the cluster", hint)
        if node in found:
            raise TopologyError("racks", f"node {node} is repeated", "give each node one rack")
        if not is_rack_name(name):
            hint = f"use a string of 1 to {MAX_RACK_LENGTH} printable characters, without leading or trailing spaces"
            raise TopologyError("racks", f"{name!r} is not a valid rack name for node {node}", hint)
        found[node] = name
    return dict(sorted(found.items()))


def is_rack_name(name: object) -> bool:
    """Kafka trims the value of `broker.rack`, so a name with outer spaces would differ between backends."""
    return isinstance(name, str) and 0 < len(name) <= MAX_RACK_LENGTH and name.isprintable() and name == name.strip()
