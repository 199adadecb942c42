"""The figures of a user's service: failovers, client writes and respawns (docs/4-internals/figures.md)."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from kcontroller_chaos.analysis.clients.programs.read_anomalies import ANOMALIES, read_anomalies
from kcontroller_chaos.analysis.clients.programs.write_availability import write_availability
from kcontroller_chaos.analysis.clients.programs.writes import write_analysis
from kcontroller_chaos.analysis.ownership.failovers import Failover, failovers
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.evaluation.documents import Respawn
from kcontroller_chaos.evaluation.figures import FIGURES, Figures
from kcontroller_chaos.evaluation.respawns import client_respawns
from kcontroller_chaos.history.operations import COMMAND
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants import OWNERSHIP_KINDS
from pytest_kcontroller.model.history import FaultAsked, WorkloadStarted
from pytest_kcontroller.utils.wording import pluralize

_OWNER_OF = "owner-of:"


def leader_failovers(history: History, run: Mapping[str, Any]) -> list[Failover]:
    """Returns the failovers of the znodes that an `owner-of:` target or an ownership invariant of run.json names."""
    targets = (request.get("target") or "" for request in history.of(FaultAsked))
    paths = {target.removeprefix(_OWNER_OF) for target in targets if target.startswith(_OWNER_OF)}
    paths |= {entry["path"] for entry in run.get("invariants", ()) if entry["kind"] in OWNERSHIP_KINDS}
    return failovers(history, *map(Pattern, sorted(paths)))


def failover_figures(entries: Sequence[Failover]) -> Figures:
    """There is no figure if a failover is unfinished, because that one may be the longest."""
    times_us = [entry["elapsed_us"] for entry in entries if entry["outcome"] != "kept"]
    finished = times_us and all(entry["outcome"] != "unfinished" for entry in entries)
    return {"failover_ms": max(times_us) / 1000 if finished else None}


def respawn_figures(history: History, of_nodes: Sequence[Respawn], *, nodes_respawn: bool) -> Figures:
    """Returns no figure unless the nodes or a workload have `respawn`."""
    commands = [event for event in history.of(WorkloadStarted) if event["name"] == COMMAND]
    if not nodes_respawn and not any(event["arguments"].get("respawn") for event in commands):
        return {}
    causes = [entry["fault"] for entry in of_nodes] + [entry["fault"] for entry in client_respawns(history)]
    return {"respawns": len(causes), "unexplained_respawns": causes.count(None)}


def write_figures(history: History) -> Figures:
    """Returns no figure for a run without `write` operations."""
    if (availability := write_availability(history)) is None:
        return {}
    writes = write_analysis(history)
    return {
        "writes_acknowledged": len(writes.acknowledged),
        "writes_lost": None if writes.lost is None else len(writes.lost),
        "client_unavailable_s": None if availability.unobserved else availability.unavailable_s,
        **{name: anomaly.count for name, anomaly in read_anomalies(history).items()},
    }


def write_notes(history: History, figures: Figures) -> Iterator[str]:
    """Yields an example of each anomaly in the reads, and what the clients did not observe."""
    if figures["writes_acknowledged"] is None:
        return
    for figure in FIGURES:
        if figure.name not in ANOMALIES:
            continue
        anomaly = read_anomalies(history)[figure.name]
        if anomaly.found:
            count = "unknown" if anomaly.doubt else f"{anomaly.count:,}"
            yield f"{figure.label}: {count}; {anomaly.doubt or anomaly.example}"
        if anomaly.unordered:
            yield (
                f"not counted as stale: {pluralize(anomaly.unordered, 'read')} without a value of an earlier line, "
                "which may be another thread's; print `process`, or an `invoke` before each read"
            )

    if figures["client_unavailable_s"] is None:
        availability = write_availability(history)
        if availability is not None:
            yield f"the time unavailable to clients is unknown: {availability.unobserved}"
