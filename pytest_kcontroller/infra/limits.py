"""Limits on a cluster's settings, the same for campaign files, markers and the command line."""

from __future__ import annotations

MAX_NODES = 200
"""The largest cluster. Each link needs its own loopback address, 127.plane.source.target."""
MAX_SESSION_MS = 60_000
"""The longest session timeout that the harness's ZooKeeper servers grant. They would silently shorten a longer one."""
