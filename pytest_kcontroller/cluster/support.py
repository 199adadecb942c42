"""Declares which capabilities each kind of cluster has.

Both the backend registry and the clusters read these lists, so this module must stay cheap to import.
For a user's program, see `Program.capabilities`.
"""

from __future__ import annotations

from pytest_kcontroller.cluster import capabilities as c

Capabilities = tuple[c.Capability[object], ...]

_BROKERS: Capabilities = (c.BROKERS, c.PEERS)
_BUILTIN_NODES: Capabilities = (*_BROKERS, c.DATA_LINKS, c.HOLDS, c.REPORTS, c.SESSION_CLOSE, c.CLOCKS)

SIMULATED: Capabilities = (*_BUILTIN_NODES, c.DISKS, c.SIZED_DISKS, c.CRASH_POINTS, c.SIMULATOR_FAULTS)
BUILTIN_LOCAL: Capabilities = (*_BUILTIN_NODES, *c.PROGRAM_CAPABILITIES)
BUILTIN_IN_DOCKER: Capabilities = (*BUILTIN_LOCAL, c.SIZED_DISKS, c.CONTAINERS)
KAFKA_LOCAL: Capabilities = (*_BROKERS, *c.PROGRAM_CAPABILITIES)
