"""The running brokers with their led partitions, from the history and the disks."""

from collections import defaultdict, deque
from collections.abc import Callable

from kcontroller_chaos.audit.auditor import Observed
from kcontroller_chaos.audit.configs import Configs
from kcontroller_chaos.audit.exchanges import Exchange, node_of
from kcontroller_chaos.audit.leader.partition import Broker, Led
from kcontroller_chaos.audit.leader.report import Report
from kcontroller_chaos.audit.logs import DAMAGED_METADATA, StoredLog
from kcontroller_chaos.audit.roles import rows, writer_node
from kcontroller_chaos.effects import Halt, LogDirOffline
from kcontroller_chaos.feed import Event
from kcontroller_chaos.history.transactions import ZkTxn
from pytest_kcontroller.broker.log.layout import METADATA, partition_of
from pytest_kcontroller.model import history as events
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.kafka_config import REPLICA_LAG_TIME_MAX_MS
from pytest_kcontroller.runtime.holds import REQUEST
from pytest_kcontroller.sim.tap import DiskChange

_HELD_LEADER_AND_ISR = f"{REQUEST}:LeaderAndIsr"


class Brokers:
    def __init__(self, observed: Observed, report: Report) -> None:
        self._report = report
        self.observed = observed
        self.configs = Configs(observed.settings.config)
        self.running: dict[int, Broker] = {}
        self.on_epoch_end: Callable[[Led, int], None] = lambda _led, _t_us: None
        self.jumped: set[int] = set()
        """The nodes whose wall clock is unknown."""
        self._disk_faults: dict[str, list[int]] = {}
        self._damaged: set[tuple[int, TopicPartition]] = set()
        self._requests: dict[int, Exchange] = {}
        """The LeaderAndIsr request that each node is handling."""
        self._held: defaultdict[int, deque[Exchange]] = defaultdict(deque)

    def apply(self, event: Event) -> None:
        """Applies an event of one of KINDS."""
        _HANDLERS[event["kind"]](self, event)

    def get(self, node: int | None) -> Broker | None:
        return None if node is None else self.running.get(node)

    def log(self, broker: Broker, tp: TopicPartition) -> StoredLog | None:
        """Returns the log that the broker can read."""
        log = self.observed.logs.get(broker.id, tp)
        return None if log is None or log.directory.startswith(broker.failed_dirs) else log

    def is_known(self, broker: Broker, tp: TopicPartition) -> bool:
        """False if a power failure has damaged the log's metadata file, so that the broker may ignore the log."""
        if is_unknown := (broker.id, tp) in self._damaged or tp in broker.unmodelled:
            self._report.skip_replica(DAMAGED_METADATA, broker, tp)
        return not is_unknown

    def disk(self, change: DiskChange) -> None:
        if change.operation == "wipe":
            self._damaged = {damaged for damaged in self._damaged if damaged[0] != node_of(change.machine)}
        if not change.name.endswith(f"/{METADATA}") or (node := node_of(change.machine)) is None:
            return
        if (tp := partition_of(change.name.split("/")[-2])) is not None:
            (self._damaged.add if change.operation == "lose" else self._damaged.discard)((node, tp))

    def leader_and_isr(self, exchange: Exchange, broker: Broker) -> None:
        self._requests[broker.id] = exchange

    def log_replaced(self, broker: Broker, led: Led) -> None:
        """Handles the creation or deletion of a log. The leader may not yet have sent a change from its idle time."""
        if (log := self.log(broker, led.tp)) is led.log:
            return
        now_us = self.observed.now_us()
        led.set_log(log, now_us)
        if log is not None and led.pending is None:
            led.may_join |= {
                replica
                for replica in led.replicas
                if replica not in led.isr and broker.was_live(replica, led.settled_us)
            }
            led.may_leave |= set(led.isr) if self.observed.settings.log_dirs > 1 else set()
        activating = {follower: at for follower, at in led.followers.items() if at.fetched_us == now_us}
        led.reset_followers(now_us)
        led.followers |= activating

    def _started(self, event: Event) -> None:
        self._exited(event)
        node = event["node"]
        lag_us = REPLICA_LAG_TIME_MAX_MS.of(self.observed.settings.config) * 1000
        has_fault = any(node in nodes for nodes in self._disk_faults.values())
        self.running[node] = Broker(node, self.configs, lag_us, has_disk_fault=has_fault)

    def _exited(self, event: Event) -> None:
        self._held.pop(event["node"], None)
        if (broker := self.running.pop(event["node"], None)) is not None:
            for led in broker.led.values():
                self.on_epoch_end(led, event["t_us"])

    def _hold(self, event: Event) -> None:
        if event["point"] == _HELD_LEADER_AND_ISR and (node := writer_node(event)) is not None:
            if event["kind"] == events.HoldReached.kind:
                self._held[node].append(self._requests[node])
            elif self._held[node]:
                self._requests[node] = self._held[node].popleft()

    def _became_leader(self, event: Event) -> None:
        if (broker := self.get(writer_node(event))) is None:
            return
        now_us = event["t_us"]
        for topic in self._requests[broker.id].request.topic_states:
            accepted = set(event["topics"].get(topic.topic_name, {}).get("partition", ()))
            for state in topic.partition_states if accepted else ():
                tp = TopicPartition(topic.topic_name, state.partition_index)
                if tp.partition not in accepted:
                    continue
                broker.unmodelled.discard(tp)
                if not self.is_known(broker, tp):
                    broker.unmodelled.add(tp)
                    continue
                if (led := broker.led.get(tp)) is None:
                    led = broker.led[tp] = Led(broker, tp, self.log(broker, tp), now_us)
                else:
                    self._end_epoch(led, now_us)
                led.begin_epoch(state, topic.topic_id, now_us)
                if led.log is not None:
                    led.step(now_us)

    def _end_epoch(self, led: Led, now_us: int, *, resigns: bool = False) -> None:
        led.raise_ceiling(now_us)
        self.on_epoch_end(led, now_us)
        led.resigned = resigns
        for wait, awaited in led.waits.items():
            if awaited.fenced or (resigns and awaited.produced):
                wait.make_ready(now_us, f"leader epoch {led.epoch} of {led.tp} ended")

    def _lost_roles(self, event: Event) -> None:
        if (broker := self.get(writer_node(event))) is not None and broker.led:
            for tp, row in rows(event):
                if not row.get("refused") and (led := broker.led.pop(tp, None)) is not None:
                    self._end_epoch(led, event["t_us"], resigns=True)

    def _lost_directory(self, event: Event) -> None:
        if (broker := self.get(writer_node(event))) is not None:
            broker.failed_dirs += (f"{event['directory']}/",)
            broker.has_disk_fault = True
            for tp in filter(None, map(partition_of, event["partitions"])):
                broker.offline_us[tp] = event["t_us"]
                if (led := broker.led.pop(tp, None)) is not None:
                    self._end_epoch(led, event["t_us"], resigns=True)

    def _metadata(self, event: Event) -> None:
        if (broker := self.get(writer_node(event))) is None:
            return
        before = broker.live or {}
        now_us = int(event["t_us"])
        if list(before) != list(event["brokers"]):
            for led in broker.led.values():
                led.raise_ceiling(now_us)
            broker.live = {broker_id: before.get(broker_id, now_us) for broker_id in event["brokers"]}
            broker.died_us |= {broker_id: now_us for broker_id in before if broker_id not in broker.live}

    def _fault(self, event: Event) -> None:
        """A fault that declares no effects may have any."""
        nodes = list[int](event.get("nodes") or (() if event.get("node") is None else (event["node"],)))
        effects = event.get("effects")
        if effects is None:
            nodes = list(self.observed.settings.possible_ids)
        if effects is None or event["fault_kind"] == "clock_jump":
            self.jumped.update(nodes)
        if effects is None or any(effect["effect"] in (Halt.name, LogDirOffline.name) for effect in effects):
            self._disk_faults[event["fault"]] = nodes
            for broker in filter(None, map(self.get, nodes)):
                broker.has_disk_fault = True

    def _healed(self, event: Event) -> None:
        self._disk_faults.pop(event["fault"], None)

    def _transaction(self, txn: Event) -> None:
        self.configs.apply(txn)


_HANDLERS: dict[str, Callable[[Brokers, Event], None]] = {
    ZkTxn.kind: Brokers._transaction,
    events.NodeStarted.kind: Brokers._started,
    events.ProcessExited.kind: Brokers._exited,
    events.BrokerBecomeLeader.kind: Brokers._became_leader,
    events.BrokerBecomeFollower.kind: Brokers._lost_roles,
    events.BrokerStopReplica.kind: Brokers._lost_roles,
    events.BrokerLogDirOffline.kind: Brokers._lost_directory,
    events.BrokerMetadata.kind: Brokers._metadata,
    events.HoldReached.kind: Brokers._hold,
    events.HoldReleased.kind: Brokers._hold,
    events.FaultAsked.kind: Brokers._fault,
    events.FaultHealed.kind: Brokers._healed,
}
KINDS = tuple(_HANDLERS)
