"""Draws a design of the reference service, a bug or none, and a campaign. service_truth.py runs them."""

import itertools
import shlex
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random  # noqa: TID251 - seeded, and outside any run
from typing import Any

from kcontroller_chaos.campaign import load_campaign
from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.invariants import from_entries
from kcontroller_chaos.catalogue.key import parameters
from pytest_kcontroller.cluster.capabilities import (
    ENSEMBLE_LINK_CAPABILITIES,
    PEERS,
    PROGRAM_CAPABILITIES,
    WITHOUT_KRAFT,
)
from pytest_kcontroller.errors import UsageError

Table = dict[str, Any]

SERVICE = Path(__file__).parents[1] / "data/programs/reference_service.py"
PATH = "/app/leader"
DATA = "/app/data"
MEMBERS = "/app/members/*"
LEADER = f"owner-of:{PATH}"
WORK = "work.jsonl"

CATALOGUE = load_catalogue(installed=False)
FAULTS = {
    kind.name if fault.mode is None else f"{kind.name}:{fault.mode}": fault
    for kind in CATALOGUE.kinds.values()
    for fault in kind.classes
    if all(
        needed in (*PROGRAM_CAPABILITIES, *WITHOUT_KRAFT, *ENSEMBLE_LINK_CAPABILITIES, PEERS) for needed in fault.needs
    )
}
"""Every fault that a service supports outside containers."""
WIPE = "zookeeper_wipe"
DEPOSING = ("session_expiry:server", "session_expiry:natural", "pause", "partition:zookeeper", "kill", "restart")
ISOLATE = "zookeeper_isolate_server"
BETWEEN_SERVERS = ("lagging_follower", ISOLATE)
NUMBERS = {"delay_ms": (200, 900), "lag_ms": (600, 1200)}
"""The values to draw for numeric keys of faults, besides their defaults."""

SWITCHES = {
    "recipe": ("znode", "lock", "election", "semaphore", "sequence"),
    "epochs": ("yes", "no"),
    "sessions": ("1", "2"),
    "on_loss": ("wait", "step-down", "new-session", "exit"),
    "claims": ("yes", "yes", "no"),
    "first_leader": ("stays", "stays", "exits"),
    "rejoins": ("promptly", "slowly"),
}
"""A value that is listed twice is drawn twice as often."""

SUCCESSIONS = {
    "queue": ("sequence", "lock"),
    "queue and leader znode": ("published",),
    "race": ("znode",),
    "claims only": ("claims-only",),
}
"""The recipes for each way to choose a successor."""
SLOW_S = 5
TAKEOVERS_S = (0, 1.5, SLOW_S, SLOW_S)
"""How long a successor prepares. The limit allows for each value but SLOW_S."""


@dataclass(frozen=True)
class Bug:
    """`design` has the switches that the bug needs to occur and to be visible. `faults` provoke it."""

    design: dict[str, str]
    faults: tuple[str, ...] = ("session_expiry:server",)
    target: str = LEADER


BUGS = {
    "hasty": Bug({"recipe": "sequence", "claims": "yes"}, ("restart", "restart"), "random"),
    "stands-once": Bug({"recipe": "znode", "on_loss": "step-down"}, ("session_expiry:server",) * 3),
    "leaks-its-znode": Bug({"recipe": "sequence", "on_loss": "step-down", "claims": "yes"}, ("reset:zookeeper",)),
    "never-steps-down": Bug({"on_loss": "wait", "claims": "yes"}),
    "same-epoch": Bug({"epochs": "yes", "on_loss": "wait", "claims": "yes"}, ("session_expiry:natural",)),
    "persistent-znode": Bug({"recipe": "znode"}, ("restart",) * 2, "random"),
    "deletes-the-leader": Bug({"recipe": "znode", "on_loss": "wait"}, ("reset:zookeeper",), "random"),
    "unchecked-write": Bug({"on_loss": "wait", "sessions": "2"}),
    "not-respawned": Bug({"on_loss": "exit", "first_leader": "stays"}, ("reset:zookeeper",) * 3),
}


@dataclass(frozen=True)
class Scenario:
    seed: int
    design: dict[str, str]
    bug: str | None
    cluster: Table
    faults: list[Table]
    limits: dict[str, float] = field(default_factory=dict)
    """`within_s` by kind of invariant, for deadlines that the design may miss. The work file shows whether it did."""

    @property
    def fault_names(self) -> list[str]:
        return [fault_name(fault) for fault in self.faults]

    @property
    def successor_is_visible(self) -> bool:
        return self.design["prepares"] == "as-owner" and self.design["recipe"] != "claims-only"

    @property
    def takeover_s(self) -> float | None:
        """Set in a scenario with faults inside a failover."""
        return float(self.design["takeover_s"]) if "takeover_s" in self.design else None

    def invariants(self) -> list[Table]:
        """Returns what the design promises. `limits` and `may_claim_twice` are the exceptions."""
        timeout_s = self.cluster["session_timeout_ms"] / 1000
        promised = {"failover_within": 4 * timeout_s + 2, "ephemeral_back_within": 4 * timeout_s + 2}
        if self.design["on_loss"] != "wait" and self.design["claims"] == "yes":
            promised["steps_down_within"] = timeout_s + 1
        entries: list[Table] = [{"kind": "one_owner"}, {"kind": "owned_after_healing"}]
        for kind, within_s in (promised | self.limits).items():
            path = MEMBERS if kind == "ephemeral_back_within" else PATH
            entries.append({"kind": kind, "path": path, "within_s": within_s})
        # A write can check whose znode it is only if each leader has another one below PATH.
        if self.design["recipe"] not in ("znode", "published", "claims-only"):
            entries.append({"kind": "only_owner_writes", "written_path": f"{DATA}/*"})
        return [{"path": PATH} | entry for entry in entries]

    def may_claim_twice(self, *, overlapped: bool) -> bool:
        """Returns whether `one-claimed-leader` is beyond the design's promise.

        A wipe restarts the epochs. Without epochs, claims overlap if the work did, or if a paused node does no work.
        """
        names = self.fault_names
        return WIPE in names or (self.design["epochs"] == "no" and (overlapped or "pause" in names))

    def write(self, directory: Path) -> Path:
        """Writes the campaign, and returns its file."""
        switches = {**self.design, "bug": self.bug or "", "work": str(directory.resolve() / WORK)}
        exits = self.design["on_loss"] == "exit" or self.design["first_leader"] == "exits"
        system = {
            "command": f"{{python}} {shlex.quote(str(SERVICE))} {{zk}} {{id}} {{session_timeout_ms}} {{peers}} {{dir}}",
            "env": {name.upper(): value for name, value in switches.items()},
            "respawn": exits and self.bug != "not-respawned",
        }
        if self.design.get("joins") == "in-order":
            system["ready"] = "log:joined"
        duration_s = round(max(fault["at_s"] + fault["duration_s"] for fault in self.faults) + 3, 1)
        names = [invariant.name for invariant in from_entries(self.invariants())]  # the drawn faults may miss some
        document = {
            "campaign": {"name": "reference", "duration_s": duration_s, "overtime_s": 120, "seeds": f"{self.seed}"},
            "cluster": self.cluster,
            "system": system,
            "faults": self.faults,
            "invariants": self.invariants(),
            "thresholds": {"may_be_unused": names},
        }
        directory.mkdir(parents=True, exist_ok=True)
        file = directory / "campaign.toml"
        file.write_text("\n".join(document_lines(document)).lstrip() + "\n")
        return file


def fault_name(fault: Table) -> str:
    return ":".join(filter(None, (fault["kind"], fault.get("mode"))))


def write_scenario(seed: int, directory: Path) -> tuple[Scenario, Path]:
    """Writes the campaign of this seed, with more nodes or ZooKeeper servers if its faults need them."""
    drawn, errors = draw_scenario(seed), []
    for servers, nodes in itertools.product((drawn.cluster["zookeeper"], 3), (3, 4)):
        scenario = replace(drawn, cluster=drawn.cluster | {"nodes": nodes, "zookeeper": servers})
        try:
            load_campaign(file := scenario.write(directory), CATALOGUE).for_seed(seed)
        except UsageError as error:
            errors.append(error)
        else:
            return scenario, file
    raise ExceptionGroup(f"seed {seed} gives no valid campaign", errors)


def draw_scenario(seed: int) -> Scenario:
    """Of ten seeds, seven have faults inside a failover, and one has standbys that never stand."""
    if seed % 10 == 3:
        return draw_idle_standby_scenario(seed)
    if seed % 5:
        return draw_failover_scenario(seed)
    return replace(draw_general_scenario(seed // 5), seed=seed)


def draw_failover_scenario(seed: int) -> Scenario:
    """Deposes node 0, and starts up to three further faults before a successor is due."""
    draw = Random(seed)
    takeover_s = draw.choice(TAKEOVERS_S)
    recipes = list(SUCCESSIONS.values())[seed % 5 - 1]
    design = draw_failover_design(draw, draw.choice(recipes), takeover_s)
    kinds = (("pause", "kill"), (*DEPOSING, "reset:zookeeper"), list(FAULTS))
    names = [draw.choice(draw.choice(kinds)) for _ in range(draw.choice((0, 1, 1, 1, 2, 2, 2, 3, 3, 3)))]
    timeout_s = 3 if "bounce" in names else draw.choice((2, 2, 3))

    deposing = draw.choice((*DEPOSING, "kill", "kill", "graceful_stop"))
    expiry_s = 0 if deposing in ("session_expiry:server", "restart", "graceful_stop") else timeout_s
    failover_s = expiry_s + takeover_s
    first = draw_fault(draw, deposing, "node:0")
    first |= {"at_s": 0.7, "duration_s": draw.choice((expiry_s + 1, failover_s + 2))}
    faults = [first]
    delays_s = sorted(draw.uniform(0.3, failover_s) for _ in names)
    for name, delay_s in zip(names, delays_s, strict=True):
        fault = draw_fault(draw, name, f"node:{draw.choice((0, 1, 1, 1, 1, 1, 2, 2, 2))}")
        fault["at_s"] = round(first["at_s"] + delay_s, 2)
        # An optional fault waits for conflicting ones, so it may miss the failover.
        conflicts = any(earlier.get("target") in (None, fault.get("target")) for earlier in faults)
        fault["if_possible"] = conflicts or name == WIPE or PEERS in FAULTS[name].needs
        fault["duration_s"] = round(timeout_s * draw.choice((0.1, 0.1, 0.4, 0.8, 1.3, 2.5)), 1)
        faults.append(fault)

    limit_s = max(failover_s - 3, timeout_s + 1) if takeover_s == SLOW_S else timeout_s + takeover_s + 1.2
    cluster = {"session_timeout_ms": timeout_s * 1000, "zookeeper": 3 if set(names) & set(BETWEEN_SERVERS) else 1}
    return Scenario(seed, design, None, cluster, faults, {"failover_within": limit_s})


def draw_idle_standby_scenario(seed: int) -> Scenario:
    """Only node 0 ever stands, and it is stopped for longer than the limit. A standby may get a short pause."""
    draw = Random(seed)
    timeout_s = 3
    takeover_s = draw.choice((0, 1.5))
    design = draw_failover_design(draw, "znode", takeover_s)
    design |= {"standbys": "idle", "prepares": "as-owner", "claims": "yes"}
    limit_s = timeout_s + takeover_s + 1.2
    stop = draw_fault(draw, draw.choice(("kill", "graceful_stop")), "node:0")
    faults = [stop | {"at_s": 0.7, "duration_s": limit_s + 3}]
    if draw.random() < 0.5:
        faults.append({"kind": "pause", "target": "node:1", "at_s": 4.5, "duration_s": 0.3})
    cluster = {"session_timeout_ms": timeout_s * 1000, "zookeeper": 1}
    return Scenario(seed, design, None, cluster, faults, {"failover_within": limit_s})


def draw_failover_design(draw: Random, recipe: str, takeover_s: float) -> dict[str, str]:
    """A successor prepares first and then creates the leader's znode, or as the owner, which only claims can show."""
    prepares = draw.choice(("first", "first", "as-owner")) if recipe in ("znode", "published") else "as-owner"
    return {
        "recipe": recipe,
        "takeover_s": f"{takeover_s}",
        "prepares": prepares,
        "on_loss": draw.choice(SWITCHES["on_loss"]),
        "claims": draw.choice(SWITCHES["claims"]) if prepares == "first" else "yes",
        "epochs": "yes",
        "sessions": "1",
        "first_leader": "stays",
        "rejoins": "promptly",
        "joins": "in-order",
        "member_name": "session",
    }


def draw_general_scenario(seed: int) -> Scenario:
    """Of four consecutive seeds, the first tests deadlines, and the second has a fault between ZooKeeper's servers."""
    draw = Random(seed)
    design = {name: draw.choice(values) for name, values in SWITCHES.items()}
    if seed % 4 == 0:
        return draw_deadline_scenario(seed, draw, design)
    return draw_fault_scenario(seed, draw, design)


def draw_deadline_scenario(seed: int, draw: Random, design: dict[str, str]) -> Scenario:
    """Draws limits on both sides of the real delays, and a fault on the leader that extends no limit."""
    timeout_s = 3
    limits: dict[str, float] = {"failover_within": draw.choice((1.5, 5)), "ephemeral_back_within": draw.choice((1, 4))}
    if design["claims"] == "yes":
        limits["steps_down_within"] = draw.choice((1, 3))
    fault = draw_fault(draw, draw.choice((*DEPOSING, "partition:zookeeper")), LEADER)
    fault["at_s"] = first_fault_s(design, timeout_s)
    fault["duration_s"] = draw.choice((0.5, 5, 5))
    cluster = {"session_timeout_ms": timeout_s * 1000, "zookeeper": 1}
    return Scenario(seed, design, None, cluster, [fault], limits)


def draw_fault_scenario(seed: int, draw: Random, design: dict[str, str]) -> Scenario:
    """The seeds take turns through FAULTS, and add faults that matter to an election."""
    bug = draw.choice(list(BUGS)) if draw.random() < 0.35 else None
    turn = seed - seed // 4
    planned = [(list(FAULTS)[turn % len(FAULTS)], "")]
    if seed % 4 == 1:
        planned.append((draw.choice(BETWEEN_SERVERS), ""))
    if bug:
        design |= BUGS[bug].design
        planned += [(name, BUGS[bug].target) for name in BUGS[bug].faults]
    else:
        relevant = [name for name, fault in FAULTS.items() if PEERS not in fault.needs and name != WIPE]
        planned += [(draw.choice(names), "") for names in (DEPOSING, relevant) if draw.random() < 0.75]
    draw.shuffle(planned)
    planned.sort(key=lambda each: each[0] == WIPE)  # a fault on a session that a wipe has lost cannot be observed
    timeout_ms = 3000 if ("bounce", "") in planned else draw.choice((2000, 2000, 3000))
    ensemble = draw.random() < 0.15 or any(name in BETWEEN_SERVERS for name, _ in planned)
    cluster = {"session_timeout_ms": timeout_ms, "zookeeper": 3 if ensemble else 1}
    timeout_s = timeout_ms / 1000
    faults = draw_schedule(draw, planned, timeout_s, first_fault_s(design, timeout_s))
    return Scenario(seed, design, bug, cluster, faults)


def first_fault_s(design: dict[str, str], timeout_s: float) -> float:
    """Leaves time to replace a leader that exits, so that no fault explains that failover."""
    return timeout_s + 3 if design["first_leader"] == "exits" else 1


def draw_schedule(draw: Random, planned: list[tuple[str, str]], timeout_s: float, start_s: float) -> list[Table]:
    """`planned` has each fault's name, and its target if that is fixed. A fault that overlaps another is optional."""
    entries: list[Table] = []
    free_s = start_s
    for name, target in planned:
        entry = draw_fault(draw, name, target)
        entry["duration_s"] = round(timeout_s * draw.choice((0.25,) if target else (0.25, 0.8, 1.8)), 1)
        if entries and not target and name != WIPE and draw.random() < 0.3:
            entry |= {"at_s": round(entries[-1]["at_s"] + 0.45, 2), "if_possible": True}
        else:
            entry["at_s"] = round(free_s, 2)
        free_s = max(free_s, entry["at_s"] + entry["duration_s"] + draw.uniform(0.5, 1.5))
        entries.append(entry)
    return entries


def draw_fault(draw: Random, name: str, target: str) -> Table:
    fault = FAULTS[name]
    entry: Table = {"kind": fault.kind, **({"mode": fault.mode} if fault.mode else {})}
    if name == ISOLATE and draw.random() < 0.5:
        return entry | {"target": f"server-of:{target or LEADER}"}
    if not fault.kind.startswith("zookeeper_"):
        entry["target"] = target or draw.choice((LEADER, LEADER, "random"))
    for key in parameters(fault):
        values = (True, False) if key.type == "boolean" else NUMBERS.get(key.name, key.choices)
        if values and draw.random() < 0.5:
            chosen = {key.name: draw.choice(values)}
            try:
                CATALOGUE.kinds[fault.kind].fault(fault.mode, chosen)
            except UsageError:
                continue
            entry |= chosen
    return entry
