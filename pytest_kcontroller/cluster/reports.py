"""Parses the status reports of built-in nodes."""

from collections.abc import Iterable, Mapping
from typing import Any

from pytest_kcontroller.cluster.capabilities import NodeStatus


def pending_work(statuses: Iterable[NodeStatus]) -> str | None:
    """Describes the active controller's pending work, if any. It may cause requests that no znode predicts."""
    for status in statuses:
        if status.active and status.pending:
            return f"the controller, node {status.node}, has pending watches, events or requests: {status.pending}"
    return None


def status_of(node: int, report: Mapping[str, Any]) -> NodeStatus:
    """Parses a `node.control.NodeReport` in JSON form."""
    return NodeStatus(
        node=node,
        active=bool(report.get("active")),
        epoch=int(report.get("epoch") or 0),
        session=_session(report.get("session")),
        phase=str(report.get("phase", "")),
        pending=int(report.get("pending") or 0),
        raw=report,
    )


def _session(value: object) -> int:
    """Parses a session id given as `0x...` or as an integer. Returns 0 if there is none."""
    if isinstance(value, str):
        return int(value, 16) if value else 0
    return value if isinstance(value, int) else 0
