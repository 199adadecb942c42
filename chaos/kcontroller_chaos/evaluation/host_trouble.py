"""Finds what the host did to a run, and which violations that can explain.

See docs/4-internals/verdicts.md (Trouble of the host).
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.health.exits import exit_cause
from kcontroller_chaos.analysis.health.programs import session_timeout_us
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import FOREVER, end_us, seconds
from kcontroller_chaos.analysis.server_faults import lag_may_expire
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, FINAL_WAIT_US, HARMFUL_STALL_SHARE
from kcontroller_chaos.checking import SAFETY, InvariantEntry, Outcome, nodes_of_sessions
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import ProcessExitedLine, ZkTxnLine
from pytest_kcontroller.model.history import HostDiskFull, HostOverload, HostStalled, ProcessExited, RunEnded

_DATED = {"due_us", "from_us", "status"}
"""A witness with one of these keys has the time of a missed deadline or of an exit, when the violation was complete.

The key names decide, not an explicit field, because the witnesses of plugins and of stored runs have no such field.
"""


class Trouble(NamedTuple):
    since_us: int
    what: str
    session: str | None = None
    """The session that it cost."""


def host_trouble(history: History, entries: Iterable[InvariantEntry] = ()) -> list[Trouble]:
    """Returns each full disk, and each stall that cost a node its session or its process.

    A stall in the wait for the final state counts only if one of the `entries` is violated.
    """
    ended_us = min((event["t_us"] for event in history.of(RunEnded)), default=FOREVER)
    found = [
        Trouble(event["since_us"], f"the host's disk was full: {event['directory']}")
        for event in history.of(HostDiskFull)
        if event["since_us"] < ended_us
    ]
    for event in history.of(HostOverload):
        what = f"the host was overloaded: {history.coordinator} expired {event['session']}, which no fault targeted"
        found.append(Trouble(0, what, str(event["session"])))
    if not history.of(HostStalled):
        return found

    found += _harmful_stalls(history, ended_us)

    last_us = min(ended_us, end_us(history))
    stalled_us = unstalled(history).delay_us(last_us - FINAL_WAIT_US, last_us)
    if stalled_us > FINAL_WAIT_US / 2 and any(entry["verdict"] == Outcome.VIOLATED for entry in entries):
        what = f"the host was overloaded: it stalled for {seconds(stalled_us)} just before the final state was read"
        found.append(Trouble(last_us - FINAL_WAIT_US, what))
    return found


def unrelated_violations(entries: Iterable[InvariantEntry], troubles: Sequence[Trouble]) -> list[str]:
    """Names the violations that the troubles cannot explain: those of safety, and those that were complete before."""
    since_us = min(trouble.since_us for trouble in troubles)
    names = []
    for entry in entries:
        witness = entry["witness"]
        if entry["verdict"] != Outcome.VIOLATED or not witness:
            continue
        is_dated = not _DATED.isdisjoint(witness)
        if entry["kind"] == SAFETY or (is_dated and witness.get("t_us", FOREVER) < since_us):
            names.append(entry["name"])
    return names


def describe_troubles(troubles: Sequence[Trouble]) -> str:
    first, *others = troubles
    return f"{first.what} (and {len(others)} more)" if others else first.what


def _harmful_stalls(history: History, ended_us: int) -> Iterator[Trouble]:
    time = unstalled(history)
    for node, loss in _losses(history):
        if loss["t_us"] >= ended_us:
            continue
        timeout_us = session_timeout_us(history, node) or history.of(HostStalled)[0]["timeout_ms"] * 1000
        from_us = loss["t_us"] - AFTERMATH_TIMEOUTS * timeout_us
        stalled_us = time.delay_us(from_us, loss["t_us"])
        if stalled_us < HARMFUL_STALL_SHARE * timeout_us or _caused(history, node, loss, timeout_us):
            continue

        session = loss["session"] if loss["kind"] == "zk.txn" else None
        what = f"{history.coordinator} expired {session}, which no fault targeted" if session else f"node {node} exited"
        since_us = min(stall.start_us for stall in time.slowdowns if stall.end_us > from_us)
        yield Trouble(since_us, f"the host was overloaded: it stalled for {seconds(stalled_us)}, and {what}", session)


def _losses(history: History) -> Iterator[tuple[int, ZkTxnLine | ProcessExitedLine]]:
    """Yields each expiry of a node's session, then each exit, with the node."""
    nodes = nodes_of_sessions(history)
    for txn in history.txns:
        expired = txn["type"] == "close-session" and txn["cxid"] == 0  # no client requested the close
        if expired and txn["session"] in nodes:
            yield nodes[txn["session"]], txn
    for event in history.of(ProcessExited):
        yield event["node"], event


def _caused(history: History, node: int, loss: ZkTxnLine | ProcessExitedLine, timeout_us: int) -> bool:
    """Whether the run itself accounts for an exit or an expiry. An expiry after an exit is judged with that exit."""
    if loss["kind"] == "process.exited":
        return bool(exit_cause(history, loss))

    recent = [fault for fault in fault_periods(history) if fault.reaches(loss["t_us"], timeout_us)]
    if any(fault.stops(node) or not fault.nodes or lag_may_expire(history, fault, node) for fault in recent):
        return True

    exits_us = (event["t_us"] for event in history.of(ProcessExited) if event["node"] == node)
    return any(0 <= loss["t_us"] - exit_us <= AFTERMATH_TIMEOUTS * timeout_us for exit_us in exits_us)
