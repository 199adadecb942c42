"""Which nodes a fault on one server of an ensemble reached. Clients choose their server, so this is down to chance."""

from collections.abc import Iterator, Sequence
from typing import TypedDict

from kcontroller_chaos.analysis.faults import FaultPeriod, applied_faults, fault_periods
from kcontroller_chaos.analysis.health.programs import session_timeout_us
from kcontroller_chaos.analysis.health.servers import exposure, is_ensemble
from kcontroller_chaos.analysis.intervals import end_us
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS
from kcontroller_chaos.effects import ZooKeeperDown, ZooKeeperLag
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import SessionMovedLine
from pytest_kcontroller.infra.zookeeper.ports import lag_risks_expiry
from pytest_kcontroller.model.history import ProcessExited, SessionMoved


class ServerReach(TypedDict):
    """A fault on one ZooKeeper server. The lists hold node ids."""

    fault: str
    kind: str
    server: int
    leader: bool
    """Whether the server is known to have led. All nodes then depend on it."""
    lags: bool
    reached: list[int]
    spared: list[int]
    """The nodes that were connected only to other servers."""
    disconnected: list[int]
    """The nodes that the harness disconnected from the leader before a lag."""
    moved: list[int]
    """The nodes that went from the faulty server to another one during the fault."""
    expired: list[int]


def server_faults(history: History) -> list[ServerReach]:
    """Returns an entry for each observed fault on one server. It is empty if the run recorded no moves of sessions."""
    if not history.of(SessionMoved) or not is_ensemble(history):
        return []
    entries = []
    for fault in applied_faults(history):
        servers = (fault.evidence or {}).get("servers")
        if fault.has(ZooKeeperDown, ZooKeeperLag) and isinstance(servers, list):
            server = _own_server(fault, servers)
            if server is not None:
                entries.append(_entry(history, fault, server))
    return entries


def lag_may_expire(history: History, fault: FaultPeriod, node: int) -> bool:
    """Whether the fault made the node's server of a real ensemble lag for long enough to expire its session."""
    timeout_ms = session_timeout_us(history, node) / 1000
    is_long = any(lag_risks_expiry(2 * lag.delay_ms, timeout_ms) for lag in fault.effects_of(ZooKeeperLag))
    return is_long and timeout_ms > 0 and bool(exposure(history, fault).get(node))


def _own_server(fault: FaultPeriod, servers: Sequence[int]) -> int | None:
    """Returns the one server that the fault targets, or None. The `servers` of a lag include those of other lags."""
    if fault.has(ZooKeeperLag) and fault.evidence is not None and "server" in fault.evidence:
        return int(fault.evidence["server"])
    stops_quorum = any(down.servers == "all" for down in fault.effects_of(ZooKeeperDown))
    return servers[0] if len(servers) == 1 and not stops_quorum else None


def _entry(history: History, fault: FaultPeriod, server: int) -> ServerReach:
    evidence = fault.evidence or {}
    declared_leader = any(down.servers == "leader" for down in fault.effects_of(ZooKeeperDown))
    leader = evidence["role"] == "leader" if "role" in evidence else declared_leader

    sessions: dict[str, int] = {}
    visitors: set[int] = set()
    connected: set[int] = set()
    moved: set[int] = set()
    for move in _connections(history, fault):
        node = move["node"]
        connected.add(node)
        if leader or move["server"] == server:
            sessions[move["session"]] = node
        if move["server"] == server:
            visitors.add(node)
        elif node in visitors and move["t_us"] > fault.asked_us:
            moved.add(node)

    reached = set(sessions.values())
    return ServerReach(
        fault=str(fault.fault),
        kind=fault.kind,
        server=server,
        leader=leader,
        lags=fault.has(ZooKeeperLag),
        reached=sorted(reached),
        spared=sorted(connected - reached),
        disconnected=list(fault.nodes) if fault.has(ZooKeeperLag) and evidence.get("moved") else [],
        moved=sorted(moved),
        expired=sorted(set(_expired_nodes(history, fault, sessions))),
    )


def _connections(history: History, fault: FaultPeriod) -> list[SessionMovedLine]:
    """Returns the moves to a server that were in force when the fault began, and then those during the fault."""
    # A lag starts when it is applied. Until then, its node may still be leaving the leader.
    start_us = fault.applied_us if fault.has(ZooKeeperLag) else fault.asked_us
    latest = {move["session"]: move for move in history.of(SessionMoved) if move["t_us"] <= start_us}
    during = [move for move in history.of(SessionMoved) if start_us < move["t_us"] <= fault.to_us]
    return [move for move in (*latest.values(), *during) if move["server"] is not None]


def _expired_nodes(history: History, fault: FaultPeriod, sessions: dict[str, int]) -> Iterator[int]:
    """Yields the nodes of those `sessions` that expired in the fault's wake, unless an exit or another fault explains it."""
    for txn in history.txns:
        node = sessions.get(txn["session"])
        if node is None or txn["type"] != "close-session" or txn["cxid"] != 0:
            continue
        t_us = txn["t_us"]
        timeout_us = session_timeout_us(history, node)
        if not fault.asked_us <= t_us <= min(fault.to_us + timeout_us, end_us(history)):
            continue

        exits_us = (event["t_us"] for event in history.of(ProcessExited) if event["node"] == node)
        exited = any(0 <= t_us - exit_us <= AFTERMATH_TIMEOUTS * timeout_us for exit_us in exits_us)
        stopped = any(other.stops(node) and other.reaches(t_us, timeout_us) for other in fault_periods(history))
        if not exited and not stopped:
            yield node
