"""The events of a service's history, with times in seconds. A run ends at 20 s, and sessions time out after 4 s.

Node 0 has session 0xa, and node 1 has 0xb. Session 0xf belongs to no node.
"""

from __future__ import annotations

from typing import Any

from kcontroller_chaos.analysis.ownership.timelines import Timeline, timelines
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.history.read import History, build_history
from tests.tools.histories.events import Event, S

LEADER = "/my/leader"
ELECTION = "/my/election"
FIRST, SECOND = f"{ELECTION}/a__lock__0000000000", f"{ELECTION}/b__lock__0000000001"
DATA = "/my/data/x"
MEMBER = "/my/members/one"


def txn(t_s: float, session: str, type: str, *ops: Event, cxid: int = 1) -> Event:
    """A ZooKeeper transaction whose zxid is its run time in milliseconds."""
    at = {"writer": "zookeeper", "seq": round(t_s * 1000), "t_us": round(t_s * S), "kind": "zk.txn"}
    return {**at, "zxid": round(t_s * 1000), "session": session, "type": type, "cxid": cxid, "ops": list(ops)}


def create(t_s: float, session: str, path: str, data: str = "", *, ephemeral: bool = True) -> Event:
    return txn(t_s, session, "create", {"type": "create", "path": path, "data": data, "ephemeral": ephemeral})


def put(t_s: float, session: str, path: str, data: str = "") -> Event:
    return txn(t_s, session, "set", {"type": "set", "path": path, "data": data, "version": 1})


def delete(t_s: float, session: str, path: str) -> Event:
    return txn(t_s, session, "delete", {"type": "delete", "path": path})


def expired(t_s: float, session: str) -> Event:
    return txn(t_s, session, "close-session", cxid=0)


def of_node(number: int, t_s: float, kind: str, **fields: Any) -> Event:
    return {"writer": f"node-{number}", "seq": 0, "t_us": round(t_s * S), "kind": kind, **fields}


def has_session(node: int, t_s: float, session: str) -> Event:
    return of_node(node, t_s, "zk.state", state="connected", session=session)


def printed(node: int, t_s: float, late_s: float = 0.0, at_us: int | None = None, **what: Any) -> Event:
    """A line that was read at `t_s`, and written at `at_us` or up to `late_s` earlier."""
    since_us = round((t_s - late_s) * S)
    return of_node(node, t_s, "program.said", node=node, said=what, since_us=since_us, at_us=at_us)


def engine(t_s: float, kind: str, **fields: Any) -> Event:
    return {"writer": "engine", "seq": round(t_s * 1000), "t_us": round(t_s * S), "kind": kind, **fields}


def exited(t_s: float, node: int) -> Event:
    return engine(t_s, "process.exited", node=node, status=-9)


def by_test(t_s: float, action: str, node: int) -> Event:
    return engine(t_s, "test.action", action=action, arguments=str(node))


def on_link(t_s: float, action: str, arguments: str) -> Event:
    return engine(t_s, "test.action", action=action, arguments=arguments)


END = engine(20, "run.ended")


def granted(t_s: float, node: int, session: str) -> Event:
    return engine(t_s, "session.granted", node=node, session=session, timeout_ms=4000)


def fault(from_s: float, to_s: float, name: str, *, node: int | None = 0, **parameters: Any) -> list[Event]:
    """A built-in fault. `name` is its kind, or "kind:mode"."""
    kind, _, mode = name.partition(":")
    named = {"fault": f"f{from_s}", "fault_kind": kind, "mode": mode or None, "node": node}
    asked = {"nodes": [] if node is None else [node], "zxid": round(from_s * 1000), "parameters": parameters}
    return [
        engine(from_s, "fault.asked", **named, **asked, ends_process=kind == "kill"),
        engine(from_s, "fault.applied", **named),
        engine(to_s, "fault.healed", **named),
    ]


def applied_partition(from_s: float, to_s: float, node: int, end: str = "healed") -> list[Event]:
    """A partition whose request is not in the history."""
    named = {"fault": "f", "fault_kind": "partition", "mode": None, "node": node}
    return [engine(from_s, "fault.applied", **named), engine(to_s, f"fault.{end}", **named)]


def moves(lost_s: float, taken_s: float, session: str = "0xb") -> list[Event]:
    return [expired(lost_s, "0xa"), create(taken_s, session, LEADER)]


Call = tuple[float, float, str, Event]


def write(t_s: float, node: int | None, outcome: str = "ok", *, took_s: float = 0.01, **fields: Any) -> Call:
    return t_s, t_s + took_s, outcome, {"f": "write", "node": node, "value": f"{node}@{t_s}", **fields}


def read(value: Any, node: int = 1, outcome: str = "ok", *, t_s: float = 19, **fields: Any) -> Call:
    return t_s, t_s + 0.1, outcome, {"f": "read", "node": node, "value": value, "final": True, **fields}


def history(calls: list[Call], *events: Event) -> History:
    steps = []
    for number, (from_s, to_s, outcome, fields) in enumerate(calls):
        common = {"id": number, "workload": "command-0", "process": number, **fields}
        steps.append({**common, "type": "invoke", "t_us": round(from_s * S)})
        steps.append({**common, "type": outcome, "t_us": round(to_s * S)})
    return build_history([*events, END], operations=sorted(steps, key=lambda step: step["t_us"]))


SESSIONS = [granted(0.1, 0, "0xa"), granted(0.1, 1, "0xb")]
OWNS = create(1, "0xa", LEADER)


def ends(t_s: float, node: int = 0, *, alive_s: float | None = None) -> list[Event]:
    alive_us = round((t_s - 0.05 if alive_s is None else alive_s) * S)
    return [of_node(node, t_s, "program.ended", node=node, last=[], alive_us=alive_us), exited(t_s + 0.01, node)]


def directory(path: str, t_s: float = 0.2) -> Event:
    return create(t_s, "0xa", path, ephemeral=False)


def leads(node: int, t_s: float, epoch: int | None = None) -> Event:
    return printed(node, t_s, leads=LEADER, epoch=epoch)


def follows(node: int, t_s: float) -> Event:
    return printed(node, t_s, follows=LEADER)


def opened(t_s: float, session: str) -> Event:
    return txn(t_s, session, "create-session")


def closed(t_s: float, session: str) -> Event:
    return txn(t_s, session, "close-session")


def wiped(t_s: float) -> Event:
    return txn(t_s, "0x0", "wipe", cxid=0)


def candidate_path(number: int, lock: str = LEADER) -> str:
    return f"{lock}/n-{number:010d}"


def candidate(t_s: float, session: str, number: int, lock: str = LEADER) -> Event:
    return create(t_s, session, candidate_path(number, lock))


def reader_path(number: int) -> str:
    return f"{LEADER}/__rlock__{number:010d}"


def reader(t_s: float, session: str, number: int) -> Event:
    return create(t_s, session, reader_path(number))


def run_of(*events: Event) -> History:
    """A history without client operations, in which nodes 0 and 1 have their sessions from the start."""
    return history([], *SESSIONS, *events)


def timeline_of(*events: Event) -> Timeline:
    return timelines(run_of(*events), Pattern(LEADER))[LEADER]


def in_seconds(t_us: int | None) -> float | None:
    return None if t_us is None else t_us / S
