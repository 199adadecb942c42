"""Draws the controller's state machines as SVG, with one arrow for each entry of their transition tables.

Mermaid would need a script from the network. The colours suit both light and dark pages.
"""

import math
from collections.abc import Mapping
from enum import StrEnum

from pytest_kcontroller.controller.transitions import PARTITION_FROM, REPLICA_FROM, PartitionState, ReplicaState

CELLS = {
    PartitionState.NON_EXISTENT: (0, 0),
    PartitionState.NEW: (1, 0),
    PartitionState.ONLINE: (2, 0),
    PartitionState.OFFLINE: (1, 1),
    ReplicaState.NON_EXISTENT: (0, 0),
    ReplicaState.NEW: (1, 0),
    ReplicaState.ONLINE: (2, 0),
    ReplicaState.OFFLINE: (1, 1),
    ReplicaState.DELETION_SUCCESSFUL: (0, 2),
    ReplicaState.DELETION_STARTED: (1, 2),
    ReplicaState.DELETION_INELIGIBLE: (2, 2),
}
"""Each state's column and row, chosen so that no straight arrow crosses a box or another arrow."""

BOX_WIDTH = 204
BOX_HEIGHT = 36
COLUMN_WIDTH = 240
ROW_HEIGHT = 96
MARGIN = 3
"""The space around a box, in which no arrow starts or ends."""
ARROW_COLOUR = "#7f8694"
BOX_COLOUR = "#4051b5"


def partition_machine() -> str:
    return _draw_machine(PARTITION_FROM)


def replica_machine() -> str:
    return _draw_machine(REPLICA_FROM)


def _draw_machine(previous_states: Mapping[StrEnum, frozenset[StrEnum]]) -> str:
    width = max(CELLS[state][0] + 1 for state in previous_states) * COLUMN_WIDTH
    height = max(CELLS[state][1] for state in previous_states) * ROW_HEIGHT + BOX_HEIGHT
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"',
        '     font-family="Helvetica, Arial, sans-serif" font-size="14" text-anchor="middle">',
        "<!-- Written by `make generated`. -->",
        '<marker id="head" markerWidth="6" markerHeight="6" refX="5" refY="3" orient="auto">',
        f'<path d="M0 0 L6 3 L0 6 Z" fill="{ARROW_COLOUR}"/>',
        "</marker>",
    ]
    for target, origins in previous_states.items():
        lines += _draw_state(target)
        lines += [_draw_transition(origin, target) for origin in sorted(origins)]
    return "\n".join([*lines, "</svg>\n"])


def _draw_state(state: StrEnum) -> list[str]:
    x, y = _centre(state)
    left = x - BOX_WIDTH // 2
    top = y - BOX_HEIGHT // 2
    return [
        f'<rect x="{left}" y="{top}" width="{BOX_WIDTH}" height="{BOX_HEIGHT}" rx="8" fill="{BOX_COLOUR}"/>',
        f'<text x="{x}" y="{y}" dy="0.35em" fill="white">{state}</text>',
    ]


def _draw_transition(origin: StrEnum, target: StrEnum) -> str:
    path = _loop(origin) if origin is target else _line(origin, target)
    style = f'fill="none" stroke="{ARROW_COLOUR}" stroke-width="1.6" marker-end="url(#head)"'
    return f'<path d="{path}" {style}><title>{origin} to {target}</title></path>'


def _loop(state: StrEnum) -> str:
    """Returns a path that leaves the right side of a box and returns to it."""
    x, y = _centre(state)
    return f"M{x + BOX_WIDTH // 2 + MARGIN} {y - 9} h16 a9 9 0 0 1 0 18 h-16"


def _line(origin: StrEnum, target: StrEnum) -> str:
    """Returns the path between the centres of two boxes, without the parts that they cover."""
    x, y = _centre(origin)
    target_x, target_y = _centre(target)
    dx = target_x - x
    dy = target_y - y
    covered = min(_share(BOX_WIDTH, dx), _share(BOX_HEIGHT, dy))
    start = f"{x + dx * covered:.1f} {y + dy * covered:.1f}"
    end = f"{target_x - dx * covered:.1f} {target_y - dy * covered:.1f}"
    return f"M{start} L{end}"


def _share(box_size: int, distance: int) -> float:
    """Returns the fraction of a distance along one axis that lies between a box's centre and its margin's edge."""
    return (box_size / 2 + MARGIN) / abs(distance) if distance else math.inf


def _centre(state: StrEnum) -> tuple[int, int]:
    column, row = CELLS[state]
    return column * COLUMN_WIDTH + BOX_WIDTH // 2, row * ROW_HEIGHT + BOX_HEIGHT // 2
