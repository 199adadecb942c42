"""Builds the history of a campaign with a user's consumer. All times are in seconds."""

from __future__ import annotations

import json
from collections import defaultdict

from kcontroller_chaos.analysis.clients.applications.consumer_figures import consumer_counts
from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import consumer_verdicts
from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.invariants import named
from pytest_kcontroller.cluster.records import ConsumedRecord
from tests.tools.histories.events import S, at

RELAY = {"source": "in", "topic": "out"}
SINK = {"source": "in", "command": "cat rows"}
ROWS = "own-sink-0"
"""What a run calls the output of `SINK`."""
ARRIVE = "expected-messages-arrive"
PROCESS = "consumers-process-records"


class ConsumerRun:
    """The command `own` starts at 0 s with these keys. Without any, it copies `in` to `out`. Calls can be chained."""

    def __init__(self, **keys):
        self.events = [at(0, "run.started")]
        self.steps = []
        self.logs = defaultdict(lambda: {0: Log()})
        self._commands = []
        self._blind_us = defaultdict(list)
        self._stop_s = 400
        self._invariant = PROCESS if "consumes" in keys and "expect" not in keys else ARRIVE
        self.command("own", **(keys if "consumes" in keys else {"expect": [RELAY], **keys}))

    def command(self, name, **keys):
        self._commands.append(name)
        for index, entry in enumerate(keys.get("expect", ())):
            self.write(0, entry.get("source", "in")).write(0, entry.get("topic", f"{name}-sink-{index}"))
        for topic in keys.get("consumes", ()):
            self.write(0, topic)
        return self.event(0, "workload.started", workload=name, name="command", arguments={"command": "./app", **keys})

    def event(self, t_s, kind, **fields):
        self.events.append(at(t_s, kind, **fields))
        return self

    def step(self, t_s, f, workload="own", **fields):
        step = {"id": len(self.steps), "workload": workload, "process": 0, "type": "ok", "f": f}
        self.steps.append(step | {"t_us": round(t_s * S)} | fields)
        return self

    def write(self, t_s, topic, *values, partition=0, **fields):
        """The run sees these records. The value `|` is a transaction's marker."""
        log = self.logs[topic].setdefault(partition, Log())
        fields = {"topic": topic, "partition": partition, "key": None, "leader_epoch": 0, "timestamp_ms": 0, **fields}
        for value in values:
            if value == "|":
                log.markers.append(log.end)
            else:
                log.records.append(ConsumedRecord(offset=log.end, value=value and value.encode(), **fields))
                log.seen_us.append(round(t_s * S))
            log.end += 1
        return self

    def input(self, t_s, *values, partition=0):
        return self.write(t_s, "in", *values, partition=partition)

    def output(self, t_s, *values):
        return self.write(t_s, "out", *values)

    def numbered(self, t_s, *numbers):
        """`produce` writes records with `{n}` to `in`."""
        if not any(event.get("name") == "produce" for event in self.events):
            arguments = {"topic": "", "value": "order {n}"}
            self.event(0, "workload.started", workload="feed", name="produce", arguments=arguments)
        for number in numbers:
            value = f"order {number}"
            self.step(t_s, "produce", "feed", type="invoke", topic="in", partition=0, value=value, n=number)
            self.input(t_s, value)
        return self

    def consume(self, t_s, *values, topic="in", **fields):
        for value in values:
            self.step(t_s, "client-consume", topic=topic, value=value, **fields)
        return self

    def fetch(self, t_s, offset=0, partition="in-0"):
        return self.event(t_s, "traffic.fetch-began", client_id="app", offsets={partition: offset})

    def join(self, t_s, session_s=45, group="g", generation=1):
        member = {"group": group, "client_id": "app"}
        timeout_ms = session_s and session_s * 1000
        self.event(t_s, "traffic.joined", generation=generation, session_timeout_ms=timeout_ms, **member)
        return self.event(t_s, "traffic.assigned", member="m", partitions=["in-0"], **member)

    def commit(self, t_s, offset, partition="in-0", group="g"):
        return self.event(t_s, "traffic.committed", group=group, offsets={partition: offset})

    def fault(self, from_s, to_s, kind="kill", target="workload:own"):
        fields = {"fault": f"at-{from_s}", "fault_kind": kind, "target": target}
        self.event(from_s, "fault.asked", **fields).event(from_s, "fault.applied", **fields)
        return self.event(to_s, "fault.healed", **fields)

    def exit(self, t_s, kind="exited", **fields):
        return self.event(t_s, f"workload.{kind}", workload="own", copy=0, **fields)

    def blind(self, from_s, to_s, topic="out"):
        """The run cannot read the topic."""
        self._blind_us[topic] += range(from_s * S, to_s * S + 1, S)
        return self

    def stop(self, t_s):
        """The run stops the commands now, and not at 400 s."""
        self._stop_s = t_s
        return self

    def history(self):
        end_s = self._stop_s + 10
        stops = [at(self._stop_s, "workload.stopping", workload=name, copies=1) for name in self._commands]
        reads = []
        for topic, logs in self.logs.items():
            read = {"id": -1, "workload": "final", "process": 0, "type": "ok", "f": "topic-read", "t_us": end_s * S}
            stored = json.loads(json.dumps(dump_logs(logs)))
            reads.append(read | {"topic": topic, "logs": stored, "blind_us": self._blind_us[topic]})
        events = [event | {"seq": seq} for seq, event in enumerate([*self.events, *stops, at(end_s, "run.ended")])]
        return build_history(events, operations=[*self.steps, *reads])

    def verdict(self):
        """Returns the result of the invariant that checks `own`."""
        return named(self._invariant).check(self.history())

    def result(self):
        """Returns `held`, or the verdict and its reason."""
        verdict = self.verdict()
        return "held" if verdict.verdict == "held" else f"{verdict.verdict}: {verdict.seen}"

    def counts(self):
        return consumer_counts(consumer_verdicts(self.history()))


def working(session_s=45, **keys):
    """`own` has joined its group and handled `a` at 2 s. So its patience is 32 s more than its session timeout."""
    run = ConsumerRun(**keys).join(1, session_s).fetch(1).input(1, "a")
    return run.consume(2, "a") if "consumes" in keys else run.output(2, "a")
