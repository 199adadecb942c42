"""An impairment is a period in which one part of the cluster does not work, or works slowly."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple


class Part(Enum):
    PROCESS = auto()
    """The node does not run: it is paused or frozen."""
    EVENTS = auto()
    """The controller's event thread, which also renews the session and runs for election."""
    ZOOKEEPER = auto()
    """The node's link to ZooKeeper."""
    CONTROL = auto()
    """The control requests from `node` to `peer`, and their responses."""
    TO_BROKER = auto()
    """Of the control requests, only those of a controller."""
    TO_CONTROLLER = auto()
    """Of the control requests, only those of a broker."""
    DATA = auto()
    """The fetches of `node` from `peer`."""
    LOG_DIR = auto()
    """One of the node's log directories."""


class Impairment(NamedTuple):
    """`node` and `peer` are None for every node. `round_trip_us` is None if the part does not work at all."""

    part: Part
    node: int | None
    peer: int | None
    start_us: int
    end_us: int
    round_trip_us: int | None = None
