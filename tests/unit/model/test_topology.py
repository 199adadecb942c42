"""`topology_of` normalises node ids and racks, and rejects invalid ones."""

import pytest

from pytest_kcontroller.model.topology import MAX_NODE_ID, Topology, TopologyError, topology_of


def test_count_gives_ids_from_zero() -> None:
    assert topology_of(3) == Topology((0, 1, 2), {})


def test_ids_are_sorted_and_string_keys_become_ids() -> None:
    found = topology_of([MAX_NODE_ID, 5, 1001], {"1001": "eu west/1", 5: "zürich"})
    assert found == Topology((5, 1001, MAX_NODE_ID), {5: "zürich", 1001: "eu west/1"})


@pytest.mark.parametrize(
    ("nodes", "message"),
    [
        *((nodes, f"nodes={nodes!r}") for nodes in (0, 201, True, 2.0, "3", (), None)),
        *(([1, node], f"{node!r} is not an id") for node in (-1, MAX_NODE_ID + 1, True, "2", 2.0, [2])),
        ([4, 5, 4], "the id 4 is repeated"),
        (range(10**30), "more than 200 ids"),
    ],
)
def test_invalid_nodes(nodes: object, message: str) -> None:
    with pytest.raises(TopologyError) as raised:
        topology_of(nodes)
    assert raised.value.key == "nodes"
    assert message in raised.value.what


@pytest.mark.parametrize(
    ("racks", "message"),
    [
        (["a", "b"], "racks=['a', 'b']"),
        *(({key: "a"}, f"{key!r} is not a node") for key in (0, "a", True, "01")),
        ({1: "a", "1": "b"}, "node 1 is repeated"),
        *(({1: name}, "is not a valid rack name for node 1") for name in ("", " a", "a\nb", "x" * 256, 7, None)),
    ],
)
def test_invalid_racks(racks: object, message: str) -> None:
    with pytest.raises(TopologyError) as raised:
        topology_of([1, 2], racks)
    assert raised.value.key == "racks"
    assert message in raised.value.what
