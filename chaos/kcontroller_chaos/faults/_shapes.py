"""Network partition shapes, named as in Jepsen. Each function returns the pairs of nodes to separate.

Nodes are arranged in a ring that starts at the target, so the seed that picks the target also picks the groups.
"""

from collections.abc import Sequence

Split = list[tuple[int, int]]
"""Pairs of nodes that cannot reach each other, each pair listed once."""


def halves(node: int, others: Sequence[int]) -> Split:
    """Splits the ring in two. With an odd number of nodes, `node` is in the smaller half."""
    nodes = ring(node, others)
    return across(nodes[: max(1, len(nodes) // 2)], nodes[max(1, len(nodes) // 2) :])


def majority(node: int, others: Sequence[int]) -> Split:
    """Separates the smallest majority that contains `node` from the rest."""
    nodes = ring(node, others)
    return across(nodes[: quorum_size(len(nodes))], nodes[quorum_size(len(nodes)) :])


def minority(node: int, others: Sequence[int]) -> Split:
    """Separates the largest minority that contains `node` from the majority."""
    nodes = ring(node, others)
    size = len(nodes) - quorum_size(len(nodes))
    return across(nodes[:size], nodes[size:])


def majorities_ring(node: int, others: Sequence[int]) -> Split:
    """Lets each node reach a different majority: itself and its nearest neighbours. Cuts nothing below four nodes."""
    nodes = ring(node, others)
    count = len(nodes)
    near = quorum_size(count) // 2
    pairs: Split = []
    for at, member in enumerate(nodes):
        for step in range(near + 1, count - near):
            other = nodes[(at + step) % count]
            if (other, member) not in pairs:
                pairs.append((member, other))
    return pairs


def bridge(node: int, others: Sequence[int]) -> Split:
    """Separates two halves of the other nodes. `node` still reaches both."""
    nodes = ring(node, others)[1:]
    return across(nodes[: len(nodes) // 2], nodes[len(nodes) // 2 :])


def ring(node: int, others: Sequence[int]) -> list[int]:
    """Returns all nodes in id order, starting at `node` and wrapping around."""
    return [
        node,
        *sorted(other for other in others if other > node),
        *sorted(other for other in others if other < node),
    ]


def quorum_size(count: int) -> int:
    return count // 2 + 1


def across(side: Sequence[int], rest: Sequence[int]) -> Split:
    return [(node, other) for node in side for other in rest]
