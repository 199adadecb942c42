"""Runs every built-in fault on a backend, in sequence on one cluster, and measures how soon each is observed.

    python -m tests.tools.fault_table [sim process ...] [--only KIND:MODE,...] [--ensemble | --write]

With `--write` the times go to tests/data/faults_seen.json, from which `make generated` writes the table in
benchmarks/README.md. With `--ensemble`, ZooKeeper has three servers, and each fault outlasts the session timeout, so that
clients try the other servers and sessions expire.

A fault may be missing on a backend only if it declares a capability that the backend lacks.
"""

import argparse
import asyncio
import json
import sys
import tempfile
import textwrap
from collections.abc import Mapping, Sequence
from pathlib import Path

from kcontroller_chaos import backends
from kcontroller_chaos.backends import Backend
from kcontroller_chaos.campaign.file import Campaign, load_campaign
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.placement import needs_peer_proxies
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._applications import ApplicationFault
from kcontroller_chaos.faults._requests import RequestFault
from kcontroller_chaos.runner.run import Options, RunResult, run_once
from pytest_kcontroller.cluster.capabilities import ZOOKEEPERS
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import MAX_SESSION_MS

TIMES = Path(__file__).parents[1] / "data" / "faults_seen.json"
FAULTS = {
    one.kind if one.mode is None else f"{one.kind}:{one.mode}": one
    for kind in load_catalogue(installed=False).kinds.values()
    for one in kind.classes
}
"""Maps KIND or KIND:MODE to the fault class."""
PARAMETERS: Mapping[str, str] = {
    "bounce": "",
    "drop_reply": 'request = "UpdateMetadata"',  # which every broker gets
    "hold_request": 'request = "UpdateMetadata"\nduration_s = 1',
}
"""Maps KIND[:MODE] to the TOML lines that replace `duration_s`."""
SESSION_MS = {"sim": 1000, "process": 6000, "docker": 6000, "kafka": 15000}
"""The session timeout per backend, longer where nodes start slowly."""
BOUNCED_MS = 12000
"""The session timeout for `bounce` on containers, which take 1.3 s to start when idle and ten times that under load.

It is scaled like any timeout. `bounce` gets its own cluster, because other faults wait for a session to expire.
"""
NEEDS_PRODUCER = "produce_error"
"""This fault gets its own cluster, because the disk faults of the others would lose the producer's records."""
PROGRAMS_ONLY = "only with `[system]`"
"""These clusters have brokers. tests/integration/system/test_zookeeper_events.py runs such a fault."""
CLIENTS_ONLY = "only with a user's client"
"""These clusters have none. tests/integration/kafka runs such faults."""
ON_CLIENTS = (RequestFault, ApplicationFault)
PROMPT_S = 3
"""The table omits a fault that every supporting backend observes within this time."""
SLOT_S = 4
"""The time slot of each armed fault, in which a topic is created to trigger it."""

HEAD = """\
[campaign]
name = "every-fault"
duration_s = {duration_s}
overtime_s = 300

[cluster]
nodes = 5
session_timeout_ms = {session_timeout_ms}
zookeeper = {zookeepers}

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3
"""
TOPIC = """
[[workload]]
kind = "admin"
action = "create_topic"
topic = "late-{number}"
at_s = {at_s}
"""
PRODUCER = """
[[topics]]
name = "payments"

[[workload]]
kind = "produce"
topic = "payments"
"""
FAULT = """
[[faults]]
id = "{id}"
kind = "{kind}"
{lines}
"""


def supported(backend: Backend) -> list[str]:
    return [name for name, fault in FAULTS.items() if name not in unsupported(backend)]


def unsupported(backend: Backend) -> dict[str, str]:
    """Maps each unsupported KIND[:MODE] to the capabilities that the backend lacks, or to another reason."""
    lacks = {name: [need.name for need in fault.needs if need in backend.lacks] for name, fault in FAULTS.items()}
    for_programs = {name: PROGRAMS_ONLY for name, fault in FAULTS.items() if fault.needs_program}
    on_requests = [name for name, fault in FAULTS.items() if backend.releases and issubclass(fault, ON_CLIENTS)]
    return (
        for_programs
        | dict.fromkeys(on_requests, CLIENTS_ONLY)
        | {name: ", ".join(needs) for name, needs in lacks.items() if needs}
    )


def cluster_for(name: str, backend: Backend, ensemble: bool = False) -> tuple[int, int]:
    """Returns the number of ZooKeeper servers and the session timeout in milliseconds for this fault."""
    needs_peers = needs_peer_proxies(FAULTS[name]) and not backend.simulated
    servers = 3 if ensemble or needs_peers or ZOOKEEPERS in FAULTS[name].needs else 1
    if name == "bounce" and backend.containers:
        return servers, min(round(scaled(BOUNCED_MS)), MAX_SESSION_MS)
    return servers, SESSION_MS[backend.name]


def groups(backend: Backend, only: Sequence[str] = (), ensemble: bool = False) -> list[list[str]]:
    """Groups the faults that can share a cluster. `only` restricts them."""
    found: dict[tuple[int, int, bool], list[str]] = {}
    for name in supported(backend):
        if only and name not in only:
            continue
        found.setdefault((*cluster_for(name, backend, ensemble), name == NEEDS_PRODUCER), []).append(name)
    return list(found.values())


def campaign(directory: Path, backend: Backend, names: Sequence[str], *, ensemble: bool = False) -> Campaign:
    """Schedules armed faults first, one per slot, then the rest in sequence."""
    ((zookeepers, session_timeout_ms),) = {cluster_for(name, backend, ensemble) for name in names}
    duration_s = session_timeout_ms / 1000 + 1 if ensemble else 1
    campaign_s = 2 if NEEDS_PRODUCER in names else 900  # a run with a producer lasts its whole duration
    text = HEAD.format(duration_s=campaign_s, session_timeout_ms=session_timeout_ms, zookeepers=zookeepers)
    before = ""
    number = 0
    for name in sorted(names, key=lambda name: not FAULTS[name].may_miss):
        fault = FAULTS[name]
        lines = [] if ZOOKEEPERS in fault.needs else ['target = "controller"']
        if name == NEEDS_PRODUCER:
            lines = ['target = "leader-of:payments-0"']
            text += PRODUCER
        lines += [] if fault.mode is None else [f'mode = "{fault.mode}"']
        lines.append(PARAMETERS.get(name, PARAMETERS.get(fault.kind, f"duration_s = {duration_s}")))
        if fault.may_miss:
            begin_s, number = 1 + SLOT_S * number, number + 1
            lines.append(f"at_s = {begin_s}")
            text += TOPIC.format(number=number, at_s=begin_s + 0.7)
        else:
            lines.append(f'when = "healed:{before}"\nafter_ms = 200' if before else "at_s = 1")
        text += FAULT.format(id=id_of(fault), kind=fault.kind, lines="\n".join(lines))
        before = id_of(fault)
    file = directory / f"every-fault-{backend.name}.toml"
    file.write_text(text, encoding="utf-8")
    return load_campaign(file)


def id_of(fault: type[Fault]) -> str:
    return f"{fault.kind}-{fault.mode or 'it'}".replace("_", "-")


def run_faults(
    directory: Path,
    backend: Backend,
    *,
    image: str | None = None,
    only: Sequence[str] = (),
    ensemble: bool = False,
) -> list[RunResult]:
    """`image` is the ZooKeeper container image."""
    results = []
    for names in groups(backend, only, ensemble):
        loaded = campaign(directory, backend, names, ensemble=ensemble)
        options = Options(out=directory / "runs", backend=backend.name, zookeeper_image=image)
        results.append(asyncio.run(run_once(loaded, 1, options)))
    return results


def observation_times(results: Sequence[RunResult]) -> dict[str, float]:
    """Maps each healed KIND[:MODE] to the seconds between `fault.asked` and `fault.observed`."""
    found: dict[str, float] = {}
    for entry in (entry for result in results for entry in (result.details or {}).get("faults", ())):
        if entry["status"] == "healed" and entry["observed_us"] is not None:
            name = entry["kind"] if entry["mode"] is None else f"{entry['kind']}:{entry['mode']}"
            found[name] = round((entry["observed_us"] - entry["asked_us"]) / 1e6, 3)
    return found


def format_results(results: Sequence[RunResult]) -> str:
    """Returns each run's verdict and failure details as a string, which pytest does not truncate."""
    lines: list[str] = []
    for result in results:
        parts = (result.details or {}).get("parts", {}).values()
        lines += [f"{result.verdict} {result.error}", *(part["detail"] for part in parts if part["detail"])]
    return "\n".join(lines)


def table() -> str:
    """Returns the stored times of the slow or unobserved faults as a Markdown table."""
    times: dict[str, dict[str, float]] = json.loads(TIMES.read_text(encoding="utf-8"))
    names = [backend for backend in backends.BACKENDS if backend.name in times]
    lines = ["| fault | " + " | ".join(f"`{backend.name}`" for backend in names) + " |", "|---|" + "---|" * len(names)]
    for name in FAULTS:
        measured = [times[backend.name].get(name) for backend in names if name not in unsupported(backend)]
        if all(seconds is not None and seconds <= PROMPT_S for seconds in measured):
            continue
        cells = [_cell(times[backend.name].get(name), unsupported(backend).get(name)) for backend in names]
        lines.append(f"| `{name}` | {' | '.join(cells)} |")
    return "\n".join(lines) + f"\n\nEvery other measured fault is observed within {PROMPT_S} s.\n"


def _cell(seconds: float | None, missing: str | None) -> str:
    if seconds is not None:
        return f"{seconds:.2f} s"
    if missing in (PROGRAMS_ONLY, CLIENTS_ONLY):
        return missing
    return f"no {missing}" if missing is not None else "**not observed**"


def main() -> int:
    parser = argparse.ArgumentParser(description="every fault on one cluster, and how soon it was observed")
    parser.add_argument("backends", nargs="*", default=["sim", "process"], metavar="BACKEND")
    parser.add_argument("--zookeeper-image", help="of the containers that ZooKeeper runs in")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--ensemble", action="store_true", help="use three ZooKeeper servers and long faults")
    choice.add_argument("--write", action="store_true", help=f"keep the times in {TIMES.name}")
    parser.add_argument("--only", default="", help="measure only these faults, and keep the other stored times")
    args = parser.parse_args()
    only = [name for name in args.only.split(",") if name]
    status, times = 0, json.loads(TIMES.read_text(encoding="utf-8")) if TIMES.exists() else {}
    for backend in map(backends.backend, args.backends):
        with tempfile.TemporaryDirectory() as directory:
            results = run_faults(
                Path(directory), backend, image=args.zookeeper_image, only=only, ensemble=args.ensemble
            )
        found, wanted = observation_times(results), sum(map(len, groups(backend, only)))
        times[backend.name] = (times.get(backend.name, {}) if only else {}) | found
        print(f"{backend.name}: {len(found)} of {wanted} faults observed and healed")
        print(textwrap.indent(format_results(results), "  "))
        held = all(result.verdict == "held" for result in results)
        status = status or (0 if held and len(found) == wanted else 1)
    if args.write:
        TIMES.write_text(json.dumps(times, indent=1, sort_keys=True) + "\n", encoding="utf-8")
    return status


if __name__ == "__main__":
    sys.exit(main())
