"""Checks how brokers respond to LeaderAndIsr, StopReplica and UpdateMetadata, and what they then report to clients.

- `controller-epoch`: a request is rejected as stale exactly if the process has received a higher controller epoch.
- `broker-epoch`: a request is rejected as stale exactly if it is for an earlier registration (KIP-380).
- `leader-epoch`: a partition is rejected exactly if its leader epoch is not higher than the replica's.
- `stop`: the same for StopReplica, which also accepts an equal leader epoch (KIP-570).
- `role`: a broker that accepts a partition has the requested role, unless it does not know the leader's address.
- `metadata`: Metadata and DescribeCluster return what the latest UpdateMetadata requests said.

A fault can delay a request after it is read, or drop its response. A controller can also exit before the response. Such
a request counts as possibly applied, until a later controller has replaced all that it may have changed.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.audit.auditor import Auditor, Findings, Observed, Skip
from kcontroller_chaos.audit.exchanges import Exchange
from kcontroller_chaos.audit.roles import Role
from kcontroller_chaos.feed import Event
from kcontroller_chaos.history.transactions import ZkTxn
from pytest_kcontroller.model.cluster import LEADER_DURING_DELETE, NO_LEADER, UNKNOWN_EPOCH, TopicPartition
from pytest_kcontroller.model.history import NodeStarted
from pytest_kcontroller.utils.turns import MAX_REQUEST_PARTITIONS
from pytest_kcontroller.wire.api_names import api_name
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ApiKey

NAME = "brokers-follow-controller"
_ROLE_APIS = (ApiKey.LEADER_AND_ISR, ApiKey.STOP_REPLICA)
_CONTROLLER_APIS = (*_ROLE_APIS, ApiKey.UPDATE_METADATA)
_BROKER_APIS = (ApiKey.ALTER_PARTITION, ApiKey.CONTROLLED_SHUTDOWN)
_STATE = "(leader, leader epoch, replicas, ISR, offline replicas)"
_HELD = Skip("request", "a fault held the request, so the broker's roles before it are not known")
_UNANSWERED = Skip("metadata response", "the broker had read an UpdateMetadata request, and had not responded to it")


@dataclass(slots=True)
class _Process:
    """What one process of a broker has received."""

    min_broker_epoch: int = 0
    """Its broker epoch is at least this."""
    read_epoch: int = 0
    accepted_epoch: int = 0
    """The highest controller epochs that it has read and that it has accepted."""
    update: Any = None
    """The latest accepted UpdateMetadata."""
    topics: dict[str, tuple[tuple[int, int], dict[int, Any]]] = field(default_factory=dict)
    """Each topic's partitions, with the value of `epochs` when it was last updated."""
    epochs: tuple[int, int] = (0, UNKNOWN_EPOCH)
    """The controller epoch and broker epoch of the latest partitions. New epochs start with a full update."""
    unanswered: list[Exchange] = field(default_factory=list)
    """The UpdateMetadata requests that it has read, but not responded to, and whose effect may still show."""
    checked: dict[str, object] = field(default_factory=dict)
    """The last description of each topic that was checked against `update`."""

    @property
    def brokers(self) -> list[int]:
        return [] if self.update is None else sorted(broker.id for broker in self.update.live_brokers)


class ControllerRequests(Auditor):
    invariants = (NAME,)
    apis = (*_CONTROLLER_APIS, *_BROKER_APIS, ApiKey.METADATA, ApiKey.DESCRIBE_CLUSTER)
    kinds = (NodeStarted.kind, ZkTxn.kind)

    def __init__(self, observed: Observed, findings: defaultdict[str, Findings]) -> None:
        super().__init__(observed, findings)
        self._found = findings[NAME]
        self._znodes = observed.znodes
        self._zxid = 0
        self._processes: defaultdict[int | None, _Process] = defaultdict(_Process)
        self._before: tuple[Exchange | None, dict[TopicPartition, Role | None]] = None, {}
        """The latest LeaderAndIsr or StopReplica that was read, with the roles before it."""

    def event(self, event: Event) -> None:
        if event["kind"] == ZkTxn.kind:
            self._zxid = event["zxid"]
        else:
            self._processes[event["node"]] = _Process(min_broker_epoch=self._zxid)

    def sent(self, exchange: Exchange) -> None:
        if exchange.api in _BROKER_APIS:
            process = self._processes[exchange.client]
            process.min_broker_epoch = max(process.min_broker_epoch, exchange.request.broker_epoch)

    def handled(self, exchange: Exchange) -> None:
        if exchange.api not in _CONTROLLER_APIS or (node := exchange.server) is None:
            return
        process = self._processes[node]
        process.read_epoch = max(process.read_epoch, exchange.request.controller_epoch)
        if exchange.api in _ROLE_APIS:
            self._before = exchange, {tp: self.observed.roles.get(node, tp) for tp, _ in _entries(exchange.request)}
        else:
            process.unanswered.append(exchange)

    def answered(self, exchange: Exchange) -> None:
        if exchange.api in _BROKER_APIS or (node := exchange.server) is None or exchange.response is None:
            return
        process = self._processes[node]
        if exchange.api not in _CONTROLLER_APIS:
            self._check_metadata(node, process, exchange)
            return
        self._found.checks += 1
        self._check_epochs(node, process, exchange)
        is_accepted = exchange.response.error_code == ErrorCode.NONE
        if exchange.api == ApiKey.UPDATE_METADATA:
            process.unanswered = [pending for pending in process.unanswered if pending is not exchange]
            if is_accepted:
                _update(process, exchange.request)
        elif is_accepted and self._before[0] is exchange and exchange.handled_us == exchange.answered_us:
            (self._check_stops if exchange.api == ApiKey.STOP_REPLICA else self._check_roles)(node, exchange)
        elif is_accepted:
            self._found.skip(_HELD, f"node {node}")

    def _check_epochs(self, node: int, process: _Process, exchange: Exchange) -> None:
        error = exchange.response.error_code
        epoch = exchange.request.controller_epoch
        broker_epoch = exchange.request.broker_epoch

        def add(rule: str, verb: str, why: str) -> None:
            self._found.add(rule, f"node {node} {verb} {api_name(exchange.api)} {why}", node)

        if error == ErrorCode.NONE:
            if epoch < process.accepted_epoch:
                add("controller-epoch", "accepted", f"of controller epoch {epoch} after {process.accepted_epoch}")
            if broker_epoch != UNKNOWN_EPOCH and broker_epoch < process.min_broker_epoch:
                add("broker-epoch", "accepted", f"for its earlier registration {broker_epoch:#x}")
            process.accepted_epoch = max(process.accepted_epoch, epoch)
        elif error == ErrorCode.STALE_CONTROLLER_EPOCH and epoch >= process.read_epoch:
            add("controller-epoch", "rejected", f"as stale, but has received no controller epoch above {epoch}")
        elif error == ErrorCode.STALE_BROKER_EPOCH:
            latest = self._znodes.latest_broker_epochs.get(node, 0)
            if broker_epoch >= latest:
                add("broker-epoch", "rejected", f"as stale, but {broker_epoch:#x} is its latest registration")

    def _check_roles(self, node: int, exchange: Exchange) -> None:
        process = self._processes[node]
        errors = [result.error_code for topic in exchange.response.topics for result in topic.partition_errors]
        entries = _entries(exchange.request)
        live = [node] if process.unanswered else [node, *process.brokers]
        if len(errors) != len(entries):
            self._found.add("role", f"node {node} responded to {len(errors)} of {len(entries)} partitions", node)
            return
        for (tp, entry), error in zip(entries, errors, strict=True):
            before = self._before[1][tp]
            after = self.observed.roles.get(node, tp)
            epoch = entry.leader_epoch
            rule = "leader-epoch"
            known = -1 if before is None else before.leader_epoch
            if error == ErrorCode.STALE_CONTROLLER_EPOCH and epoch > known:
                seen = f"rejected leader epoch {epoch} of {tp} as stale, but it had {known}"
            elif error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION and node in entry.replicas:
                rule = "role"
                seen = f"rejected {tp} as unknown, but is one of its replicas"
            elif error != ErrorCode.NONE:
                continue
            elif epoch < known or (epoch == known and after not in (before, None)):
                seen = f"applied leader epoch {epoch} of {tp} after leader epoch {known}"
            elif epoch > known and entry.leader in live and after is not None and after[:2] != (entry.leader, epoch):
                rule = "role"
                seen = f"accepted leader {entry.leader} of {tp} in epoch {epoch}, but has {after[:2]}"
            else:
                continue
            self._found.add(rule, f"node {node} {seen}", node, tp)

    def _check_stops(self, node: int, exchange: Exchange) -> None:
        errors = {
            (result.topic_name, result.partition_index): result.error_code
            for result in exchange.response.partition_errors
        }
        for tp, entry in _entries(exchange.request):
            before = self._before[1][tp]
            error = errors.get(tp)
            epoch = entry.leader_epoch
            known = -1 if before is None else before.leader_epoch
            is_stale = 0 <= epoch < known
            if error == (ErrorCode.NONE if is_stale else ErrorCode.FENCED_LEADER_EPOCH):
                verb = "accepted" if is_stale else "rejected"
                seen = f"node {node} {verb} StopReplica for {tp} with leader epoch {epoch}, while it had {known}"
                self._found.add("stop", seen, node, tp)

    def _check_metadata(self, node: int, process: _Process, exchange: Exchange) -> None:
        response = exchange.response
        live = process.brokers
        is_metadata = exchange.api == ApiKey.METADATA
        if process.update is None or (exchange.version == 0 if is_metadata else response.error_code != ErrorCode.NONE):
            return
        if process.unanswered:
            self._found.skip(_UNANSWERED, f"node {node}")
            return
        self._found.checks += 1

        def compare(what: str, reported: object, told: object, tp: TopicPartition | None = None) -> None:
            if reported != told:
                seen = f"node {node} reported {reported} as {what}, but the controller had last sent it {told}"
                self._found.add("metadata", seen, node, tp)

        compare(
            "the brokers",
            sorted(broker.node_id if is_metadata else broker.broker_id for broker in response.brokers),
            live,
        )
        controller = process.update.controller_id
        compare("the controller", response.controller_id, controller if controller in live else -1)
        for topic in response.topics if is_metadata else ():
            if topic.partitions and process.checked.get(topic.name) is topic:  # equal responses are decoded once
                continue
            process.checked[topic.name] = topic
            epochs, entries = process.topics.get(topic.name, (process.epochs, {}))
            is_unknown = topic.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION and epochs == process.epochs
            if topic.error_code == ErrorCode.NONE or (is_unknown and exchange.handled_us == exchange.answered_us):
                numbers = sorted(partition.partition_index for partition in topic.partitions)
                compare(f"the partitions of {topic.name}", numbers, sorted(entries))
            for partition in topic.partitions if exchange.version >= 7 else ():  # older versions lack the leader epoch
                if (entry := entries.get(partition.partition_index)) is not None:
                    tp = TopicPartition(topic.name, partition.partition_index)
                    leader = entry.leader
                    reported = (
                        partition.leader_id,
                        partition.leader_epoch,
                        partition.replica_nodes,
                        partition.isr_nodes,
                        partition.offline_replicas,
                    )
                    told = entry.leader_epoch, entry.replicas, entry.isr, entry.offline_replicas
                    compare(f"the {_STATE} of {tp}", reported, (leader if leader in live else NO_LEADER, *told), tp)


def _entries(request: Any) -> list[tuple[TopicPartition, Any]]:
    return [
        (TopicPartition(topic.topic_name, entry.partition_index), entry)
        for topic in request.topic_states
        for entry in topic.partition_states
    ]


def _update(process: _Process, request: Any) -> None:
    process.update = request
    process.checked.clear()
    process.unanswered = [pending for pending in process.unanswered if not _replaces(request, pending.request)]
    for topic in request.topic_states:
        process.epochs = request.controller_epoch, max(request.broker_epoch, process.epochs[1])
        epochs, entries = process.topics.get(topic.topic_name, (None, {}))
        if epochs != process.epochs:
            entries = {}
            process.topics[topic.topic_name] = (process.epochs, entries)
        for entry in topic.partition_states:
            if entry.leader == LEADER_DURING_DELETE:
                entries.pop(entry.partition_index, None)
            else:
                entries[entry.partition_index] = entry


def _replaces(request: Any, earlier: Any) -> bool:
    """Whether no effect of `earlier` remains after `request`.

    A new controller first sends only the brokers. All partitions follow, in requests of which only the last is not full.
    """
    partitions = sum(len(topic.partition_states) for topic in request.topic_states)
    ends_full_update = 0 < partitions != MAX_REQUEST_PARTITIONS
    return earlier.controller_epoch < request.controller_epoch and (ends_full_update or not earlier.topic_states)
