"""Builds small histories of clients on one partition with the replicas 1, 2 and 3."""

from __future__ import annotations

from typing import Any

from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.analysis.clients.records.values import as_data
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import History, build_history
from kcontroller_chaos.invariants import kcontroller_invariants
from pytest_kcontroller.cluster.records import ConsumedRecord
from tests.tools.histories.cluster_zxids import LED, STATE, TREE, elect, engine, made, register, write

INVARIANTS = [cls() for cls in kcontroller_invariants() if cls.needs_records and not cls.needs_audit]
SURVIVE, VALUES, ORDER = "acknowledged-records-survive", "one-value-per-offset", "monotonic-reads"
DUPLICATES, REPLICAS, ORIGIN = "no-duplicate-records", "replicas-equal-after-healing", "only-produced-records"
HIGH_WATERMARK = "reads-below-high-watermark"
UNCLEAN = "unclean.leader.election.enable"
Entry = tuple[int, str]
"""A record's leader epoch and value."""


class Run:
    """Builds a history in which each call takes one second. Broker 1 leads in epoch 0, and `a` is at offset 0.

    The brokers are Kafka's, unless the test adds a `node.status`.
    """

    def __init__(self, config: dict[str, Any] | None = None, topic: dict[str, str] | None = None) -> None:
        self.events: list[dict[str, Any]] = [engine("run.started", t_us=0)]
        self.events.append(engine("run.config", t_us=0, scale=1, config={UNCLEAN: True} if config is None else config))
        self.steps: list[dict[str, Any]] = []
        self.final: dict[str, Any] = {"brokers": [1, 2, 3], "isr": [1, 2]}
        """The live brokers and the ISR at the end."""
        self.now, self.leader, self.epoch, self.controller_epoch = 0, 1, 0, 1
        self.txn(elect, "0xa", 1)
        if topic:
            self.txn(made, "0x9", "/config/topics/t", version=1, config=topic)
        self.txn(made, "0xa", "/brokers/topics/t", partitions={"0": [1, 2, 3]})
        self.state(1, [1, 2, 3], bump=0)
        self.produce("a", 0)

    def tick(self) -> int:
        self.now += 1
        return self.now * 1_000_000

    def txn(self, build: Any, *args: Any, **kwargs: Any) -> None:
        t_us = self.tick()
        self.events.append(build(self.now, *args, **kwargs) | {"t_us": t_us})

    def state(self, leader: int, isr: list[int], bump: int = 1) -> None:
        self.leader, self.epoch = leader, self.epoch + bump
        value = {"controller_epoch": self.controller_epoch, "leader": leader, "isr": isr, "leader_epoch": self.epoch}
        self.txn(write, "0xa", ops={STATE: value})

    def fault(self, kind: str, node: int, *steps: str, **more: Any) -> None:
        fields = {"fault": f"{kind}-{node}", "fault_kind": kind, "node": node, "zxid": self.now, "sessions": [], **more}
        self.events += [engine(f"fault.{step}", t_us=self.tick(), **fields) for step in steps or ("asked", "applied")]

    def restart(self, kind: str, node: int) -> None:
        self.txn(register, f"0x{self.now}", node)
        self.fault(kind, node, "healed")

    def fail_over(self) -> None:
        self.controller_epoch += 1
        self.txn(elect, "0xb", self.controller_epoch)

    def operation(self, f: str, outcome: str, fields: dict[str, Any], took_us: int = 1000, **result: Any) -> None:
        step = {"id": self.now, "workload": f, "process": 0, "f": f, "topic": "t", "partition": 0, **fields}
        t_us = self.tick()
        self.steps.append(step | {"type": "invoke", "t_us": t_us})
        self.steps.append(step | {"type": outcome, "t_us": t_us + took_us, "node": self.leader, **fields, **result})

    def produce(self, value: str, offset: int, acks: int = -1, outcome: str = "ok", **result: Any) -> None:
        fields = {"value": value, "acks": acks, "idempotent": acks == -1}
        result = {"resends": 0, **result}
        self.operation("produce", outcome, fields, **{"offset": offset, "leader_epoch": self.epoch, **result})

    def read(self, offset: int, *log: Entry, f: str = "consume", **result: Any) -> None:
        records = [[offset + index, *entry] for index, entry in enumerate(log)]
        result = {"records": records, "high_watermark": offset + len(log), **result}
        self.operation(f, "ok", {"offset": offset}, **result)

    def end(self, *log: Entry) -> Run:
        self.read(0, *log, f="final-read", last=True, log_end=len(log))
        for node in (1, 2, 3):
            self.read(0, *log, f="read-replica", node=node, last=True)
        return self

    def history(self) -> History:
        state = LED | {"replicas": [1, 2, 3], "leader": self.leader, "isr": self.final["isr"]}
        tree = TREE | {"t_us": self.tick(), "brokers": self.final["brokers"], "partitions": [state]}
        is_builtin = any(event["kind"] == "node.status" for event in self.events)
        events = self.events if is_builtin else [engine("run.kafka", t_us=0), *self.events]
        return build_history([*events, tree, engine("run.ended", t_us=self.tick())], operations=self.steps)

    def verdicts(self, **thresholds: float) -> Any:
        return evaluate_history(self.history(), None, INVARIANTS, run={"thresholds": thresholds})

    def having(self, verdict: str, **thresholds: float) -> dict[str, Any]:
        return {one["name"]: one for one in self.verdicts(**thresholds)["invariants"] if one["verdict"] == verdict}

    def lost(self) -> dict[str, int]:
        """Also checks that exactly the unexplained losses are violations."""
        lost = self.verdicts()["records"]["lost_by_cause"]
        assert (SURVIVE in self.having("violated")) == ("unexplained" in lost)
        return lost


class Application(Run):
    """A run that also has the workload `own`."""

    def __init__(self, *consumes: str, **keywords: Any) -> None:
        super().__init__(**keywords)
        self._consumes = consumes
        arguments = {"consumes": list(consumes)}
        self.events.append(engine("workload.started", t_us=0, workload="own", name="command", arguments=arguments))

    def step(self, f: str, outcome: str = "ok", *, took_s: int = 0, **fields: Any) -> None:
        step = {"id": self.now, "workload": "own", "process": 0, "f": f, "topic": "t", "t_us": self.tick(), **fields}
        self.now += took_s
        self.steps += [step | {"type": "invoke"}, step | {"type": outcome, "t_us": self.now * 1_000_000 + 1000}]

    def send(self, value: str, outcome: str = "ok", **fields: Any) -> None:
        self.step("client-produce", outcome, value=value, **fields)

    def process(self, *values: str, exits: bool = False, took_s: int = 100) -> None:
        """Consumes `t` from its beginning, and is stopped `took_s` later."""
        self.events.append(engine("traffic.fetch-began", t_us=0, client_id="own", offsets={"t-0": 0}))
        for value in values:
            self.step("client-consume", value=value)
        if exits:
            self.events.append(engine("workload.exited", t_us=self.tick(), workload="own", copy=0))
        self.now += took_s
        self.events.append(engine("workload.stopping", t_us=self.tick(), workload="own", copies=1, exited_copies=[]))

    def end(self, *log: Entry) -> Run:
        """With `consumes`, the run has followed the topic, and seen each record when it was first sent."""
        if self._consumes:
            sent_us = {step.get("value"): step["t_us"] for step in reversed(self.steps) if "produce" in step["f"]}
            followed = Log(end=len(log), seen_us=[sent_us.get(value, 0) for _, value in log])
            for offset, (epoch, value) in enumerate(log):
                place = {"topic": "t", "partition": 0, "offset": offset, "leader_epoch": epoch, "timestamp_ms": 0}
                followed.records.append(ConsumedRecord(key=None, value=value and as_data(value), **place))
            self.operation("topic-read", "ok", {}, logs=dump_logs({0: followed}))
        return super().end(*log)


def log(*values: str) -> list[tuple[int, str]]:
    return [(0, value) for value in values]
