"""Generates whole campaigns for `sim` from the declarations of the keys. false_alarms.py runs them.

A campaign has time scales of its own, up to Kafka's defaults, and faults both shorter and longer than those. Its
clients get a budget of operations, so that a long campaign costs little more than a short one.
"""

import json
import math
from collections.abc import Iterable, Mapping
from datetime import date
from pathlib import Path
from random import Random  # noqa: TID251 - seeded, and outside any run
from typing import Any

from kcontroller_chaos.admin import ACTIONS, GENERATED, ExecutePlan
from kcontroller_chaos.admin.situation import Situation
from kcontroller_chaos.backends import with_capabilities
from kcontroller_chaos.campaign import keys, load_campaign
from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.catalogue import load_catalogue, placement
from kcontroller_chaos.catalogue.key import REQUIRED, Key, parameters
from kcontroller_chaos.catalogue.limits import LIMITS
from kcontroller_chaos.catalogue.needs import Need
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._requests import needs_of_fault
from kcontroller_chaos.injection import Placement
from pytest_kcontroller.cluster.capabilities import CLIENT_RELAY
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model import kafka_config

Table = dict[str, Any]

CATALOGUE = load_catalogue(installed=False)
FAULTS = {
    kind.name if fault.mode is None else f"{kind.name}:{fault.mode}": fault
    for kind in CATALOGUE.kinds.values()
    for fault in kind.classes
    if any(backend.name == "sim" for backend in with_capabilities(fault.needs))
}
KINDS = list(dict.fromkeys(fault.kind for fault in FAULTS.values()))
CLIENTS = [name for name in CATALOGUE.workloads if name != "command"]

MAX_SESSION_MS, MAX_LAG_MS = 18_000, 30_000
"""Kafka's defaults."""
OPERATIONS = 60
"""About the most operations of one client workload."""
ATTEMPTS = 50
"""How many invalid campaigns a seed may draw before a valid one."""
RANGES: Mapping[str, tuple[float, float]] = {
    "clients": (1, 2),
    "batch": (1, 40),
    "burst": (1, 8),
    "timeout_s": (0.1, 30),
    "max_concurrent": (1, 4),
    "crash_points": (0, 1),
    "leader.imbalance.per.broker.percentage": (0, 100),
    "leader.imbalance.check.interval.seconds": (1, 300),
    "num.partitions": (1, 3),
    "default.replication.factor": (1, 3),
    "controlled.shutdown.max.retries": (0, 5),
    "controlled.shutdown.retry.backoff.ms": (0, 5000),
    "replica.high.watermark.checkpoint.interval.ms": (300, 10_000),
    "controller.socket.timeout.ms": (1000, 30_000),
    "zookeeper.connection.timeout.ms": (1000, 18_000),
    "replica.fetch.wait.max.ms": (200, 2000),
    "replica.fetch.backoff.ms": (100, 5000),
    "min.insync.replicas": (1, 3),
    "message.max.bytes": (200, 1_048_588),
    "log.flush.interval.messages": (1, 100),
    "log.flush.interval.ms": (0, 30_000),
}
"""Narrower ranges for keys and Kafka settings whose declared range is unbounded, or too expensive."""
TOPIC_CONFIGS: Mapping[str, tuple[Any, ...]] = {
    "min.insync.replicas": (1, 2, 3),
    "unclean.leader.election.enable": (True, False),
    "flush.messages": (1, 3),
    "flush.ms": (0, 300),
    "max.message.bytes": (300, 5000),
    "message.timestamp.type": ("LogAppendTime",),
    "cleanup.policy": ("compact",),
}
SELECTORS = {
    "offline": ("offline", "least-loaded", "longest-log", "same-rack"),
    "reassigned": ("reassigned",),
    "preferred": ("preferred",),
    "controlled_shutdown": ("controlled-shutdown",),
}
"""The other selectors reproduce old bugs, or elect no leader."""


def on_built_in_nodes(fault: type[Fault]) -> list[Key]:
    """Returns the parameters that do not need the relay in front of Kafka's brokers."""
    return [key for key in parameters(fault) if not key.help.startswith("on Kafka:")]


def write_campaign(seed: int, directory: Path) -> Path:
    """Writes the campaign of this seed, with its layout and plan, and returns its file."""
    directory.mkdir(parents=True, exist_ok=True)
    draw, file, errors = Random(seed), directory / "campaign.toml", []
    for _ in range(ATTEMPTS):
        for name, text in Draft(seed, draw).files().items():
            (directory / name).write_text(text)
        try:
            load_campaign(file, CATALOGUE).for_seed(seed)
        except UsageError as error:
            errors.append(error)
        else:
            return file
    raise ExceptionGroup(f"seed {seed} gives no valid campaign", errors)


class Draft:
    """One random campaign. A rule that involves several keys may reject it."""

    def __init__(self, seed: int, draw: Random) -> None:
        self.seed, self.draw = seed, draw
        count = draw.choice((1, 2, 2, 3, 3, 3, 3, 4, 4, 5))
        self.ids = sorted(draw.sample(range(1, 2000), count)) if self.chance(0.2) else list(range(count))
        self.racks = {node: draw.choice("abc") for node in self.ids} if self.chance(0.3) else {}
        self.log_dirs = draw.choice((1, 1, 1, 2, 3))
        self.session_ms = MAX_SESSION_MS if self.chance(0.25) else round(self.number(1000, MAX_SESSION_MS))
        self.lag_ms = MAX_LAG_MS if self.chance(0.25) else round(self.number(600, MAX_LAG_MS))
        self.clients = [kind for kind in CLIENTS if self.chance(0.6 if kind == "produce" else 0.3)]
        if "produce" not in self.clients and "consume" in self.clients:
            self.clients.remove("consume")
        self.scales_s = [self.session_ms / 1000, *[self.lag_ms / 1000] * bool(self.clients)]
        self.duration_s = round(6 + max(self.scales_s) * draw.uniform(0.5, 2.5), 1)
        self.partitions = {name: draw.randint(1, 3) for name in ("orders", "events")[: draw.randint(1, 2)]}
        self.other_files: dict[str, str] = {}

    def files(self) -> dict[str, str]:
        """Returns the text of each file by its name."""
        head = {"name": f"random-{self.seed}", "duration_s": self.duration_s, "seeds": f"{self.seed}"}
        head["fault_during_plan"] = False  # random faults may miss a plan
        if self.seed % 5 == 0:
            head["concurrent_topics"] = True
        document: Table = {"campaign": head | self.some({"overtime_s": 900}), "cluster": self.cluster()}
        document["topics"] = [self.topic(name) for name in self.partitions]
        if self.chance(0.15):
            document["cluster"] |= self.layout(document["topics"].pop()["name"])
        clients = [self.client(kind) for kind in self.clients]
        if any(client.get("acks") == 0 for client in clients):  # a run without an acknowledged record is unknown
            clients.append(self.client("produce") | {"acks": 1, "idempotent": False})
        style = self.draw.choice(("listed", "listed", "generated", "both"))
        document["workload"] = clients + (self.actions(clients) if style != "generated" else [{"kind": "none"}])
        if style != "generated":
            document["faults"] = self.faults(alone=style == "listed")
        if style != "listed":
            document["generator"] = self.generator()
        document["invariants"] = self.invariants(deposes="depose" in repr(document), grows="add_node" in repr(document))
        document["thresholds"] = {"faults_applied": 0, "operations_ok": 0, "invariants_exercised": 0}
        document["thresholds"]["max_records_lost"] = math.inf  # many of these faults and settings lose records
        limits = [limit for limit in LIMITS if not limit.program and Need.RESPAWN not in limit.needs]
        document["thresholds"] |= self.some({limit.name: 10**9 for limit in limits}, 0.05)
        if self.chance(0.05):
            known = {"invariant": "leader-in-isr", "faults": ["kill"], "reason": "none", "until": date(2999, 1, 1)}
            document["expected"] = [known]
        if self.chance(0.1):
            document[keys.VARY] = self.variations()
        return {"campaign.toml": "\n".join(document_lines(document)).lstrip() + "\n", **self.other_files}

    # --- values

    def chance(self, probability: float) -> bool:
        return self.draw.random() < probability

    def some(self, table: Table, probability: float = 0.3) -> Table:
        return {name: value for name, value in table.items() if self.chance(probability)}

    def number(self, least: float, most: float) -> float:
        """Returns a number whose logarithm is about uniform, because small values matter as much as large ones."""
        if least < 0:
            return self.draw.choice((-1, 1)) * self.number(0, most)
        return round(least + math.expm1(self.draw.uniform(0, math.log1p(30))) / 30 * (most - least), 3)

    def length_s(self) -> float:
        """Returns a duration that is short, near one of the timeouts, or well beyond it."""
        least, most = self.draw.choice(((0.01, 0.6), (0.6, 1.3), (1.3, 2.5)))
        return round(self.draw.choice(self.scales_s) * self.draw.uniform(least, most), 2)

    def time_s(self) -> float:
        return round(self.number(0, self.duration_s * 0.7), 2)

    def value(self, key: Key) -> Any:
        if key.type == "boolean":
            return self.chance(0.5)
        if key.choices:
            choice = self.draw.choice(key.choices)
            return int(choice) if "integer" in key.type and not choice.isalpha() else choice
        if key.name in ("peer", "broker"):
            return self.draw.choice(self.ids)
        if key.name == "directory":
            return self.draw.randrange(self.log_dirs)
        if key.name == "topic":
            return self.draw.choice(list(self.partitions))
        least, most = RANGES.get(key.name) or (key.minimum, key.maximum)
        assert least is not None and most is not None, f"{key.name} needs an entry in RANGES"
        if key.name == "count":
            most = min(most, 1000)
        if key.name.endswith("_ms"):
            most = max(least, min(most, self.length_s() * 1000))
        return self.number(least, most) if key.type == "number" else round(self.number(least, most))

    def values(self, declared: Iterable[Key], probability: float = 0.5) -> Table:
        return {key.name: self.value(key) for key in declared if key.default is REQUIRED or self.chance(probability)}

    def replicas(self) -> list[int]:
        return self.draw.sample(self.ids, min(len(self.ids), self.draw.choice((1, 2, 2, 3, 3))))

    # --- sections

    def cluster(self) -> Table:
        strategies = ["striped", "fewest-moves", {"name": "capacity-weighted", "capacities": {f"{self.ids[0]}": 2}}]
        optional = {
            "zookeeper": 1,
            "plugin_limit_s": 30,
            "assignment": self.draw.choice(strategies + ["rack-aware"] * bool(self.racks)),
            "selectors": self.some({reason: self.draw.choice(names) for reason, names in SELECTORS.items()}, 0.6),
            "timed_invariants": self.chance(0.9),
        }
        racks = {"racks": {str(node): rack for node, rack in self.racks.items()}} if self.racks else {}
        return {
            "nodes": self.ids if self.ids[0] else len(self.ids),
            "log_dirs": self.log_dirs,
            "session_timeout_ms": self.session_ms,
            "config": self.kafka_settings(),
            **racks,
            **self.some(optional),
        }

    def kafka_settings(self) -> Table:
        lag, wait = kafka_config.REPLICA_LAG_TIME_MAX_MS, kafka_config.REPLICA_FETCH_WAIT_MAX_MS
        declared = [
            Key(setting.name, "boolean" if isinstance(setting.default, bool) else "integer", setting.help)
            for setting in kafka_config.KAFKA_CONFIG
            if setting is not lag
        ]
        config = self.values(declared, 0.25) | {lag.name: self.lag_ms}
        return config | ({wait.name: self.lag_ms} if wait.of(config) > self.lag_ms else {})

    def topic(self, name: str) -> Table:
        count = self.partitions[name]
        placed: Table = {"partitions": count, "replication_factor": len(self.replicas())}
        if self.chance(0.3):
            placed = {"replicas": [self.replicas() for _ in range(count)]}
        config = self.some({name: self.draw.choice(values) for name, values in TOPIC_CONFIGS.items()}, 0.12)
        return {"name": name, **placed, **({"config": config} if config else {})}

    def layout(self, topic: str) -> Table:
        lines = [f"Topic: {topic}\tPartitionCount: {self.partitions[topic]}\tConfigs: min.insync.replicas=2"]
        for number in range(self.partitions[topic]):
            ids = ",".join(map(str, replicas := self.replicas()))
            lines.append(f"\tTopic: {topic}\tPartition: {number}\tLeader: {replicas[0]}\tReplicas: {ids}\tIsr: {ids}")
        self.other_files["layout.txt"] = "\n".join(lines) + "\n"
        return {"layout": "layout.txt", "layout_configs": self.chance(0.5)}

    def client(self, kind: str) -> Table:
        drawn = [key for key in CATALOGUE.workloads[kind].keys if key.name not in ("ready_s", "value", "key")]
        entry = {"kind": kind, **self.values(drawn)}
        if entry.get("idempotent"):
            entry["acks"] = "all"
        partitions = self.partitions.get(entry.get("topic", ""), sum(self.partitions.values()))
        processes = entry.get("clients", 1) * (partitions if kind in ("produce", "consume") else 1)
        per_s = self.draw.uniform(0.3, 1) * OPERATIONS / self.duration_s / processes / entry.get("burst", 1)
        return entry | {"rate": round(max(per_s, 4 / self.duration_s), 2)}

    def actions(self, clients: list[Table]) -> list[Table]:
        """Returns admin actions, often in quick succession, so that they queue in the controller."""
        used = tuple(self.partitions) if any(client["kind"] != "admin_client" for client in clients) else ()
        count = len(self.ids)
        at = Situation(
            number=0, nodes=count, up=count, ids=tuple(self.ids), standing=self.partitions, with_clients=used
        )
        kinds = ["create_topic", "reassign", *self.draw.sample(GENERATED, 5)]
        entries, at_s = [], self.time_s()
        for at.number in range(self.draw.randint(0, 10)):
            kind = self.draw.choice([kind for kind in kinds if ACTIONS[kind].possible(at)])
            at.add(action := ACTIONS[kind].generate_random(at, self.draw))
            at_s = min(self.duration_s, round(at_s + self.number(0, self.duration_s / 6), 2))
            entries.append({"kind": "admin", "action": kind, "at_s": at_s, **action.parameters})
        return entries + ([self.plan()] if self.chance(0.1) else [])

    def plan(self) -> Table:
        moves = [
            {"topic": topic, "partition": number, "replicas": self.replicas()}
            for topic, count in self.partitions.items()
            for number in range(count)
        ]
        self.other_files["plan.json"] = json.dumps({"version": 1, "partitions": moves})
        entry = {"kind": "admin", "action": ExecutePlan.kind, "at_s": self.time_s(), "plan": "plan.json"}
        return entry | self.some({"batch_size": self.draw.randint(1, 3)}, 0.7)

    def faults(self, *, alone: bool) -> list[Table]:
        """Returns optional faults, because one can make another impossible. A single one may be required."""
        entries: list[Table] = []
        for number in range(self.draw.randint(1, 5)):
            entry = {"id": f"f{number}", **self.start(entries), **self.end(entries), "if_possible": True}
            entries.append(entry | self.fault(entry))
        only = entries[0]
        if alone and len(entries) == 1 and only["target"] == "random" and not only.keys() & {"when", "until", "peer"}:
            only["if_possible"] = CATALOGUE.kinds[only["kind"]].of(only.get("mode")).may_miss
        return entries

    def fault(self, entry: Table) -> Table:
        """Returns the kind, mode and parameters of a fault that fits the cluster and the entry's target."""
        at = Placement(
            nodes=len(self.ids),
            session_timeout_ms=self.session_ms,
            log_dirs=self.log_dirs,
            ids=tuple(self.ids),
            racks=self.racks,
            target=entry["target"],
            pause_ms=entry.get("still_ms", 0),
        )
        while True:
            kind = self.draw.choice(list(FAULTS.values())).kind if self.chance(0.5) else self.draw.choice(KINDS)
            fault: type[Fault] = self.draw.choice([each for each in FAULTS.values() if each.kind == kind])
            values = self.values(on_built_in_nodes(fault))
            try:
                drawn = CATALOGUE.kinds[kind].fault(fault.mode, values)
                if drawn.check_placement(at) is None and CLIENT_RELAY not in needs_of_fault(drawn):
                    break
            except UsageError:
                continue
        target = {"target": "controller"} if fault.targets_controller_only else {}
        return {"kind": kind, **({"mode": fault.mode} if fault.mode else {}), **values, **target}

    def start(self, earlier: list[Table]) -> Table:
        """Returns a fault's target and the keys that start it."""
        topic = self.draw.choice(list(self.partitions))
        single = ["controller", "new-controller", "random", "random", "owner-of:/controller"]
        single += [f"node:{self.draw.choice(self.ids)}", *[f"leader-of:{topic}-0"] * 2]
        groups = ["others", "brokers", *(f"rack:{rack}" for rack in list(self.racks.values())[:1])]
        if self.chance(0.2):
            point = f"{self.draw.choice(placement.POINTS)}:{round(self.number(1, 8))}"
            entry = {"target": self.draw.choice([*single, *["any"] * 4]), "when": point, "at_s": self.time_s()}
            return entry | self.some({"still_ms": round(self.number(0, min(10_000, self.length_s() * 1000)))})
        if not earlier or self.chance(0.55):
            return {"target": self.draw.choice(single + groups), "at_s": self.time_s()}
        when = self.trigger(earlier)
        same = [placement.SAME] * 5 * (when.partition(":")[0] in placement.STEPS)
        entry = {"target": self.draw.choice(single + groups + same), "when": when}
        return entry | self.some({"after_ms": round(self.number(0, self.length_s() * 1000))}, 0.5)

    def end(self, earlier: list[Table]) -> Table:
        if earlier and self.chance(0.1):
            return {"until": self.trigger(earlier)}
        return self.some({"duration_s": self.length_s()}, 0.9)

    def trigger(self, earlier: list[Table]) -> str:
        other = self.draw.choice(earlier)
        steps = [step for step in placement.STEPS if step != "answered" or other["kind"] in ("hold", "latency")]
        steps.remove(placement.CONVERGED)
        if self.chance(0.7):
            return f"{self.draw.choice(steps)}:{other['id']}"
        path = self.draw.choice(("/controller", "/brokers/ids/*", "/brokers/topics/**"))
        return self.draw.choice([*placement.EVENTS, *(f"{event}:{path}" for event in placement.ZNODE_EVENTS)])

    def generator(self) -> Table:
        section = keys.generator_section(CATALOGUE)
        targets = [target for target in keys.GENERATOR_TARGETS if target != "rack" or self.racks]
        step_s = self.duration_s / self.draw.uniform(2, 8)
        table = self.values(key for key in section.keys if key.type not in ("names", "range") and not key.unit)
        admin = self.draw.sample(GENERATED, self.draw.randint(0, 6))
        faults = [name for name, fault in FAULTS.items() if fault.min_cluster_nodes <= len(self.ids)]
        return table | {
            "faults": self.draw.sample(faults, self.draw.randint(2, 10)),
            "admin": admin + list(keys.EPISODE_ACTIONS) * ("episodes" in table),
            "targets": self.draw.sample([*targets, "owner-of:/controller"], 3),
            "every_s": [0.05, round(step_s, 2)],
            "lasting_s": sorted((self.draw.choice((0.05, 1)), self.length_s() + 0.5)),
            "heal_before_end_s": self.draw.choice((0, 2)),
            **self.some({"quiet_s": round(self.duration_s / 3, 1)}),
        }

    def invariants(self, *, deposes: bool, grows: bool) -> list[Table]:
        """Returns invariants over Kafka's znodes that correct nodes keep. `depose` deletes another session's znode."""
        entries = (
            {"kind": "value_never_decreases", "path": "/controller_epoch"},
            {
                "kind": "value_never_decreases",
                "path": "/brokers/topics/orders/partitions/*/state",
                "field": "leader_epoch",
            },
            {"kind": "owned_after_healing", "path": "/controller"},
            {
                "kind": "exists_after_healing",
                "path": "/brokers/ids/*",
                "count": len(self.ids),
                **({} if grows else {"max_count": len(self.ids)}),
            },
            {"kind": "ephemeral_back_within", "path": "/brokers/ids/*", "within_s": 10 + 2 * self.session_ms / 1000},
            {"kind": "only_owner_writes", "path": "/controller", "written_path": "/controller_epoch"},
            *[{"kind": "one_owner", "path": "/controller"}] * (not deposes),
        )
        return [entry for entry in entries if self.chance(0.1)]

    def variations(self) -> Table:
        slower = {"cluster": {"session_timeout_ms": MAX_SESSION_MS}, keys.WEIGHT.name: 2}
        longer = {"only_with": "session.slower", "campaign": {"duration_s": self.duration_s + MAX_SESSION_MS / 1000}}
        return {"session": {"same": {}, "slower": slower}, "duration": {"longer": longer}}
