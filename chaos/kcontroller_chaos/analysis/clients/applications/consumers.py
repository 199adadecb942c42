"""Passes a run's events, records and steps to the `Progress` of each consumer that they concern."""

from collections import defaultdict
from collections.abc import Callable, Container, Mapping
from functools import partial
from operator import itemgetter

from kcontroller_chaos.analysis.clients.applications.expectation import Logs, as_bytes
from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.older_runs import conclude, date_logs
from kcontroller_chaos.analysis.clients.applications.progress import Faults, Progress
from kcontroller_chaos.analysis.clients.applications.stored_logs import load_logs
from kcontroller_chaos.analysis.clients.records.commands import Application, applications
from kcontroller_chaos.analysis.health.model import step_us
from kcontroller_chaos.analysis.tolerances import GROUP_SESSION_US, STEP_US
from kcontroller_chaos.history.operations import (
    ABORTED,
    CATCH_UP,
    CLIENT_CONSUME,
    INVOKE,
    OK,
    PRODUCE,
    TOPIC_READ,
    Operation,
)
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.model import history as kinds
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.workload_target import workload_of

FIRST_SCHEMA = 23
"""Earlier runs do not record when a consumer made progress."""
TICK_US = 250_000
"""How often the clocks are read."""
RESTARTS = ("kill", "graceful_stop")
"""The kinds of fault that end a workload's process."""


class Consumers:
    """The `command` workloads with input topics. `numbers` has those that `{n}` has given so far."""

    def __init__(self, commands: Mapping[str, Application], numbers: Container[bytes], scale: float) -> None:
        self.numbers = numbers
        self.faults = Faults()
        self.all = {
            name: Progress(name, application, self.faults, scale)
            for name, application in commands.items()
            if application.input_topics
        }
        self.sessions_us: dict[str, int] = {}
        """The session timeout of each group whose members were seen to join."""
        self.fetched: set[str] = set()
        """The topics from which a user's client has fetched."""
        self.final_reads_us: dict[str, int] = {}
        """In a replay, when the final read of each topic began."""
        self.generations: dict[tuple[str, int], int] = {}
        """When each generation of a group began."""
        self.groups = defaultdict[str, set[str]](set)
        """The groups that read each topic."""
        self.aborted_inputs: set[bytes] = set()
        """In a replay, the numbers and values of the inputs whose transaction was aborted on purpose."""
        self._applied: set[str] = set()
        self._update_sessions()
        self.handlers: dict[str, Callable[[Event], None]] = {
            kinds.FaultAsked.kind: self._ask,
            kinds.FaultApplied.kind: self._apply,
            kinds.FaultHealed.kind: self._heal,
            kinds.FaultNotApplied.kind: self._heal,
            kinds.FaultSkipped.kind: self._heal,
            kinds.TrafficFetchBegan.kind: self._begin_fetching,
            kinds.TrafficJoined.kind: self._join,
            kinds.TrafficAssigned.kind: self._assign,
            kinds.TrafficCommitted.kind: self._commit,
            kinds.WorkloadExited.kind: self._exit,
            kinds.WorkloadCrashed.kind: self._exit,
            kinds.WorkloadRestarted.kind: self._restart,
            kinds.WorkloadRespawned.kind: self._restart,
            kinds.WorkloadStopping.kind: self._stop,
        }
        """For each kind of event that matters."""

    def add_record(self, t_us: int, record: ConsumedRecord) -> None:
        for consumer in self.all.values():
            for channel in consumer.channels:
                entry = channel.entry
                if entry is not None and record.topic in entry.outputs:
                    consumer.add_output(t_us, channel, entry.identities(record, self.numbers))
                elif record.topic == channel.source and (entry is None or entry.selects(record)):
                    identities = [record.value] if entry is None else entry.identities(record, self.numbers)
                    tp = TopicPartition(record.topic, record.partition)
                    for identity in identities:
                        if identity is not None:
                            consumer.add_input(t_us, channel, tp, record.offset, identity)

    def remove_output(self, sink: str, identity: bytes) -> None:
        """The message is due again. Only the live run calls it, because a replay has only what is left in the end."""
        for consumer in self.all.values():
            for channel in consumer.channels:
                if channel.entry is not None and channel.entry.topic == sink:
                    channel.forget(identity)

    def add_step(self, step: Operation) -> None:
        """Adds a `consume` step that is `ok`."""
        consumer = self.all[step["workload"]]
        consumer.prints_steps = True
        value = step.get("value")
        for channel in consumer.channels:
            if channel.entry is None and channel.source == step["topic"]:
                consumer.add_output(step["t_us"], channel, [] if value is None else [as_bytes(value)])

    def add_blindness(self, t_us: int, topic: str) -> None:
        """Adds a time at which the run could not read a topic or a sink to its end."""
        for consumer in self.all.values():
            if topic in consumer.application.input_topics or topic in consumer.application.outputs:
                consumer.rest(t_us)

    def advance(self, now_us: int) -> None:
        for consumer in self.all.values():
            consumer.advance(now_us)

    def groups_of(self, consumer: Progress) -> set[str]:
        """Returns the groups that the consumer may belong to. A request does not show which process sent it."""
        own = consumer.application.group
        groups = {group for topic in sorted(consumer.application.input_topics) for group in self.groups[topic]}
        return groups & {own} if own else groups

    def _ask(self, event: Event) -> None:
        self.faults.active[event["fault"]] = event["t_us"]

    def _apply(self, event: Event) -> None:
        fault = event["fault"]
        if fault in self.faults.active and fault not in self._applied:  # one on several nodes has an event for each
            self._applied.add(fault)
            self.faults.first_us = min(self.faults.first_us, self.faults.active[fault])
            workload = workload_of(str(event.get("target")))
            if workload in self.all and event["fault_kind"] in RESTARTS:
                self.all[workload].add_restart(event["t_us"])

    def _heal(self, event: Event) -> None:
        self.faults.active.pop(event["fault"], None)
        if event["fault"] in self._applied:
            self.faults.healed_us = event["t_us"]
            for consumer in self.all.values():
                consumer.add_healing(event["t_us"], event["fault"])

    def _begin_fetching(self, event: Event) -> None:
        for partition, offset in event["offsets"].items():
            self.fetched.add(_topic_of(partition))
            for consumer in self.all.values():
                if _topic_of(partition) in consumer.application.input_topics:
                    consumer.add_fetch(event["t_us"], partition, offset)
        self._update_sessions()

    def _join(self, event: Event) -> None:
        group = event["group"]
        if event["session_timeout_ms"] is not None:
            self.sessions_us[group] = max(self.sessions_us.get(group, 0), event["session_timeout_ms"] * 1000)
        self.generations.setdefault((group, event["generation"]), event["t_us"])
        self._update_sessions()

    def _assign(self, event: Event) -> None:
        for partition in event["partitions"]:
            self.groups[_topic_of(partition)].add(event["group"])
        self._update_sessions()

    def _commit(self, event: Event) -> None:
        for partition, offset in event["offsets"].items():
            topic = _topic_of(partition)
            self.groups[topic].add(event["group"])
            readers = [consumer for consumer in self.all.values() if topic in consumer.application.input_topics]
            is_unambiguous = len(readers) == len(self.groups[topic]) == 1
            for consumer in readers:
                own = consumer.application.group
                if own == event["group"] or (not own and is_unambiguous):
                    consumer.add_commit(event["t_us"], partition, offset)
        self._update_sessions()

    def _update_sessions(self) -> None:
        """Assumes Kafka's default where the run cannot see the requests."""
        for consumer in self.all.values():
            sessions_us = [self.sessions_us.get(group, GROUP_SESSION_US) for group in sorted(self.groups_of(consumer))]
            is_seen = not self.fetched.isdisjoint(consumer.application.input_topics) and not consumer.application.group
            consumer.session_us = max(sessions_us, default=0 if is_seen else GROUP_SESSION_US)

    def _exit(self, event: Event) -> None:
        consumer = self.all.get(event["workload"])
        if consumer is not None and event["t_us"] < consumer.stopped_us:
            consumer.exited_copies += 1

    def _restart(self, event: Event) -> None:
        if event["workload"] in self.all:
            self.all[event["workload"]].add_restart(event["t_us"])

    def _stop(self, event: Event) -> None:
        if (consumer := self.all.get(event["workload"])) is not None:
            consumer.stopped_us = event["t_us"]
            consumer.advance(event["t_us"])


def _topic_of(partition: str) -> str:
    topic, _, _ = partition.rpartition("-")
    return topic


def replay(history: History) -> tuple[Consumers, Logs]:
    """Follows the consumers again, with the records of the final logs. Returns those logs too."""
    numbers: set[bytes] = set()
    consumers = Consumers(applications(history), numbers, step_us(history) / STEP_US)
    logs: dict[str, dict[int, Log]] = {}
    moments: list[tuple[int, Callable[[], None]]] = []
    for step in history.operations():
        if step["f"] == PRODUCE and step.get("error") == ABORTED:
            consumers.aborted_inputs.update(as_bytes(step[name]) for name in ("n", "value") if name in step)
        elif step["f"] == PRODUCE and "n" in step:
            numbers.add(as_bytes(step["n"]))
        elif step["f"] == CLIENT_CONSUME and step["type"] == OK and step["workload"] in consumers.all:
            moments.append((step["t_us"], partial(consumers.add_step, step)))
        elif step["f"] == CATCH_UP and step["type"] == OK and step["workload"] in consumers.all:
            consumers.all[step["workload"]].had_its_time = True
        elif step["f"] == TOPIC_READ and step["type"] == INVOKE:
            consumers.final_reads_us[step["topic"]] = step["t_us"]
        elif step["f"] == TOPIC_READ and step["type"] == OK:
            topic = step["topic"]
            logs[topic] = load_logs(step)
            moments += [(t_us, partial(consumers.add_blindness, t_us, topic)) for t_us in step.get("blind_us", ())]
    is_older = history.schema < FIRST_SCHEMA
    if is_older:
        date_logs(history, logs, {topic for one in consumers.all.values() for topic in one.application.input_topics})
    for log in (log for partitions in logs.values() for log in partitions.values()):
        seen = zip(log.seen_us, log.records, strict=False)
        moments += [(t_us, partial(consumers.add_record, t_us, record)) for t_us, record in seen]
    for event in history.of(*consumers.handlers):
        moments.append((event["t_us"], partial(consumers.handlers[event["kind"]], event)))

    read_us = 0
    for t_us, add in sorted(moments, key=itemgetter(0)):
        if t_us >= read_us + TICK_US:
            consumers.advance(t_us)
            read_us = t_us
        add()
    for consumer in consumers.all.values() if is_older else ():
        conclude(consumer, consumers.faults.healed_us, read_us)
    return consumers, logs
