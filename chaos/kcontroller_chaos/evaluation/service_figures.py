"""The figures of a user's service: failovers, client writes and respawns (docs/formats.md, Figures).

- `failover_ms`: the longest failover. Null if there was none, or one is `unfinished`.
- `writes_acknowledged`: the `write` operations that ended in `ok`. Null if there was no `write`.
- `writes_lost`: the acknowledged writes that the final read does not return. Null if no final read can show a loss.
- `client_unavailable_s`: the seconds in which clients waited and no node acknowledged a write. Null if there was no
  `write`, or if no client tried to write during a fault: for more than 2 s, and more than twice the usual pause.
- `values_duplicated`: the values that one `read` returns more than once. Null if there is none, but several final reads
  of one node share values.
- `stale_reads`: the reads of `command` that lack a value that was acknowledged, or returned by another read, before they
  began. A read is compared with the writes of its own workload, and of the workloads
  whose values its workload ever reads. Null if no such read began after a value was stored.
- `values_never_written`: the values that a read returns and that no workload wrote. A thread that prints no `invoke` can
  be stopped during a write, so the figure is null unless it is 0 or exceeds the number of such threads.
- `failed_writes_stored`: the values that a read returns although every write of them ended in `fail`.
- `respawns`: the number of respawns, explained or not. Null if `respawn` is not set.
- `unexplained_respawns`: the respawns that no fault explains. Null if `respawn` is not set.

The four figures about reads are null without a `write` or a successful `read`. `notes` has an example for each that is
not 0.

Between two acknowledgements, clients wait from their first attempt on one of the two acknowledging nodes, or without a
`node`. So a replica's refusals are no outage. `client_unavailable_s` is the sum of the waits that lasted more than 0.5
s. If the run also produces records, the figure is the producers'.

A `[system]` run has a `failovers` entry for each fault that targeted the owner of a leader znode. The leader znodes are
those in `owner-of:` targets, and the `path` of `one_owner`, `only_owner_writes`, `owned_after_healing`,
`failover_within` and `steps_down_within`.

    {"fault": "kill-0", "kind": "kill", "mode": null, "path": "/my/leader", "node": 0, "successor": 1, "outcome": "replaced",
     "start_us": 2000000, "lost_us": 6100000, "elapsed_us": 4150000}

`start_us` is when the fault was applied, so `elapsed_us` includes the session timeout. `lost_us` is when the ownership
ended in ZooKeeper's log.

- `replaced`: another node became the owner. `elapsed_us` ends with the new ownership.
- `regained`: the node lost the znode, and was its next owner. `elapsed_us` ends with the new ownership.
- `unfinished`: the node lost the znode or exited, and no owner followed. `elapsed_us` ends with the run.
- `kept`: the fault did not cost the node its znode; this is no failover. `elapsed_us` ends with the healing.

A loss is attributed to the first fault that kept the owner from leading until then. Otherwise it is attributed to the
latest fault on the owner that was active, or was healed at most two session timeouts earlier. A fault that stops the
owner takes precedence over one that does not, such as latency.

A `[system]` run has a `respawns` entry for each exit after which `respawn = true` restarted the node. `notes` has a
line for each such node.

    {"node": 0, "status": 1, "exited_us": 4510000, "fault": "session_expiry-0" | null}

`fault` explains the exit: it was active, or was healed at most two session timeouts earlier. It targeted the node
or ZooKeeper, or another node of a service that has ports.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from kcontroller_chaos.analysis.clients.read_anomalies import ANOMALIES, read_anomalies
from kcontroller_chaos.analysis.clients.write_availability import write_availability
from kcontroller_chaos.analysis.clients.writes import write_analysis
from kcontroller_chaos.analysis.ownership.failovers import Failover, failovers
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.evaluation.documents import Respawn
from kcontroller_chaos.evaluation.figures import FIGURES, Figures
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import FaultAsked

_OWNER_OF = "owner-of:"
_OWNERSHIP_KINDS = ("one_owner", "only_owner_writes", "owned_after_healing", "failover_within", "steps_down_within")
"""The kinds of `[[invariants]]` whose `path` is a leader znode."""


def leader_failovers(history: History, run: Mapping[str, Any]) -> list[Failover]:
    """Returns the failovers of the znodes that an `owner-of:` target or an ownership invariant of run.json names."""
    targets = (request.get("target") or "" for request in history.of(FaultAsked))
    paths = {target.removeprefix(_OWNER_OF) for target in targets if target.startswith(_OWNER_OF)}
    paths |= {entry["path"] for entry in run.get("invariants", ()) if entry["kind"] in _OWNERSHIP_KINDS}
    return failovers(history, *map(Pattern, sorted(paths)))


def failover_figures(entries: Sequence[Failover]) -> Figures:
    """There is no figure if a failover is unfinished, because that one may be the longest."""
    times_us = [one["elapsed_us"] for one in entries if one["outcome"] != "kept"]
    finished = times_us and all(one["outcome"] != "unfinished" for one in entries)
    return {"failover_ms": max(times_us) / 1000 if finished else None}


def respawn_figures(entries: Sequence[Respawn]) -> Figures:
    return {"respawns": len(entries), "unexplained_respawns": sum(one["fault"] is None for one in entries)}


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
        if figure.name in ANOMALIES and (anomaly := read_anomalies(history)[figure.name]).found:
            count = "unknown" if anomaly.doubt else f"{anomaly.count:,}"
            yield f"{figure.label}: {count}; {anomaly.doubt or anomaly.example}"
    if figures["client_unavailable_s"] is None and (availability := write_availability(history)) is not None:
        yield f"the time unavailable to clients is unknown: {availability.unobserved}"
