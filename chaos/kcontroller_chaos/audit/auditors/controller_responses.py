"""Compares what controllers send and respond with ZooKeeper, and with what the same term has sent before.

- `sent-state`: LeaderAndIsr has only states that ZooKeeper has stored, and a term never sends a broker an older one.
- `sent-epoch`: a request has a controller epoch with which its sender was elected.
- `alter-partition`: a change is accepted only from the leader, with the current leader epoch and partition epoch, and
  the response has the requested ISR. Each error has its cause.
- `broker-epoch`: a broker's request is rejected exactly if its broker epoch is not the one that the controller knows.
- `controlled-shutdown`: the response lists every replicated partition that the broker still leads.
- `elect-leaders`: success means that a leader was written, and "not needed" that the preferred replica leads.
  That is the first replica, unless the selector has chosen another during the request.
- `producer-id`: InitProducerId never returns an id twice.

A controller's view may lag behind ZooKeeper. So a rule assumes only what the controller has written or sent itself, and
leaves out the topics that are deleted. Rules that need the replicas leave out the partitions that are reassigned.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.audit.auditor import Auditor, Findings, Observed, Skip
from kcontroller_chaos.audit.exchanges import Exchange
from kcontroller_chaos.audit.roles import writer_node
from kcontroller_chaos.feed import Event
from pytest_kcontroller.model.cluster import NO_LEADER, UNKNOWN_EPOCH, TopicPartition
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.model.history import ControllerElected, ControllerResigned, NodeStarted, SelectorPreferred
from pytest_kcontroller.model.history.event import rows
from pytest_kcontroller.wire.api_names import api_name
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ApiKey

NAME = "controller-messages-valid"
_DELETED = Skip("partition state", "the topic's deletion had been requested, or its znode was unreadable")
_REASSIGNED = Skip("result", "the partition had been reassigned")


@dataclass(slots=True)
class _StorageError:
    broker_epoch: int
    recovery: Exchange | None = None
    """The first later LeaderAndIsr that the replica accepted, which brings it back online."""

    def explains_rejection(self, broker_epoch: int | None, exchange: Exchange) -> bool:
        """Returns whether the controller can have had the replica offline when it read this request."""
        recovered_us = None if self.recovery is None else self.recovery.received_us
        has_recovered = recovered_us is not None and recovered_us < (exchange.handled_us or 0)
        return broker_epoch == self.broker_epoch and not has_recovered


@dataclass(slots=True)
class _Term:
    epoch: int
    broker_epochs: dict[int | None, tuple[int, int]] = field(default_factory=dict)
    """The latest broker epoch that it has sent each broker, and since when."""
    versions: dict[tuple[int | None, TopicPartition], int] = field(default_factory=dict)
    """The latest partition epoch that it has sent each replica."""
    choices: dict[TopicPartition, Event] = field(default_factory=dict)
    """Each partition's latest row of `selector.preferred`."""
    failed: dict[tuple[int | None, TopicPartition], _StorageError] = field(default_factory=dict)
    """The latest storage error that each replica has reported to it."""

    def preferred_leader(self, tp: TopicPartition, first_replica: int, exchange: Exchange) -> int:
        """Returns the selector's choice during this request, or else the first replica."""
        choice = self.choices.get(tp)
        if choice is None or choice["t_us"] < (exchange.handled_us or 0):
            return first_replica
        return int(choice["leader"])

    def known_epoch(self, broker: int, exchange: Exchange) -> int | None:
        """Returns a broker epoch that the controller knew before it read this request."""
        epoch, since_us = self.broker_epochs.get(broker, (None, 0))
        return epoch if since_us < (exchange.handled_us or 0) else None


class ControllerResponses(Auditor):
    invariants = (NAME,)
    apis = (
        *(ApiKey.LEADER_AND_ISR, ApiKey.STOP_REPLICA, ApiKey.UPDATE_METADATA),
        *(ApiKey.ALTER_PARTITION, ApiKey.CONTROLLED_SHUTDOWN, ApiKey.ELECT_LEADERS, ApiKey.INIT_PRODUCER_ID),
    )
    kinds = (ControllerElected.kind, ControllerResigned.kind, NodeStarted.kind, SelectorPreferred.kind)

    def __init__(self, observed: Observed, findings: defaultdict[str, Findings]) -> None:
        super().__init__(observed, findings)
        self._found = findings[NAME]
        self._znodes = observed.znodes
        self._terms: dict[int | None, _Term] = {}
        self._elected: dict[tuple[int | None, int], None] = {}
        self._stopping: dict[int, int] = {}
        """The latest registration of each broker at the time when a controller last read its ControlledShutdown."""
        self._producer_ids: dict[int, int | None] = {}

    def event(self, event: Event) -> None:
        if event["kind"] == SelectorPreferred.kind:
            if (term := self._terms.get(writer_node(event))) is not None:
                term.choices |= {TopicPartition(row["topic"], row["partition"]): dict(row) for row in rows(event)}
            return
        self._terms.pop(node := writer_node(event), None)
        if event["kind"] == ControllerElected.kind:
            self._terms[node] = _Term(event["epoch"])
            self._elected[node, event["epoch"]] = None

    def sent(self, exchange: Exchange) -> None:
        request = exchange.request
        node = exchange.client
        if node is None or (epoch := getattr(request, "controller_epoch", None)) is None:
            return
        self._found.checks += 1
        if (node, epoch) not in self._elected:
            seen = f"node {node} sent {api_name(exchange.api)} with controller epoch {epoch}, which it never held"
            self._found.add("sent-epoch", seen, node)
        if (term := self._terms.get(node)) is None or term.epoch != epoch:
            return
        if request.broker_epoch > term.broker_epochs.get(exchange.server, (UNKNOWN_EPOCH,))[0]:
            term.broker_epochs[exchange.server] = request.broker_epoch, exchange.sent_us
        for topic in request.topic_states if exchange.api == ApiKey.LEADER_AND_ISR else ():
            for entry in topic.partition_states:
                if self._is_settled(topic.topic_name):
                    self._check_sent(term, exchange, TopicPartition(topic.topic_name, entry.partition_index), entry)

    def _is_settled(self, topic: str) -> bool:
        """Counts a skipped step if the result is False."""
        if not (is_settled := self._znodes.is_settled(topic)):
            self._found.skip(_DELETED, topic)
        return is_settled

    def _replicas(self, tp: TopicPartition) -> tuple[int, ...]:
        """Returns the replicas that the controller certainly knows. Counts a skipped step if there are none."""
        if not (replicas := self._znodes.fixed_replicas_of(tp)) and self._is_settled(tp.topic):
            self._found.skip(_REASSIGNED, tp)
        return replicas

    def _check_sent(self, term: _Term, exchange: Exchange, tp: TopicPartition, entry: Any) -> None:
        version = entry.partition_epoch
        earlier = term.versions.get((exchange.server, tp), -1)
        term.versions[exchange.server, tp] = version
        written = self._znodes.state(tp, version)
        sent = (entry.leader, entry.leader_epoch, entry.isr)
        stored = written and (written.state.leader, written.state.leader_epoch, written.state.isr)
        if sent != stored or version < earlier:
            why = (
                f"after version {earlier}" if sent == stored else f"but ZooKeeper stored {stored or 'no such version'}"
            )
            seen = f"node {exchange.client} sent node {exchange.server} the (leader, leader epoch, ISR) {sent}"
            self._found.add("sent-state", f"{seen} as version {version} of {tp}, {why}", exchange.client, tp)

    def handled(self, exchange: Exchange) -> None:
        if exchange.api == ApiKey.CONTROLLED_SHUTDOWN:
            broker = exchange.request.broker_id
            self._stopping[broker] = self._znodes.latest_broker_epochs.get(broker, 0)

    def answered(self, exchange: Exchange) -> None:
        if exchange.api == ApiKey.LEADER_AND_ISR:
            self._note_storage_errors(exchange)
        if hasattr(exchange.request, "controller_epoch") or exchange.response is None:
            return
        self._found.checks += 1
        if exchange.api == ApiKey.INIT_PRODUCER_ID:
            self._check_producer_id(exchange)
        elif (term := self._terms.get(exchange.server)) is None:
            return
        elif exchange.api == ApiKey.ELECT_LEADERS:
            self._check_elections(term, exchange)
        else:
            self._check_broker_epoch(term, exchange)
            if exchange.response.error_code == ErrorCode.NONE:
                is_shutdown = exchange.api == ApiKey.CONTROLLED_SHUTDOWN
                (self._check_shutdown if is_shutdown else self._check_isr_changes)(term, exchange)

    def _note_storage_errors(self, exchange: Exchange) -> None:
        term = self._terms.get(exchange.client)
        if term is None or exchange.response is None:
            return
        names = {topic.topic_id: topic.topic_name for topic in exchange.request.topic_states}
        for topic in exchange.response.topics:
            for result in topic.partition_errors:
                replica = exchange.server, TopicPartition(names.get(topic.topic_id, ""), result.partition_index)
                if result.error_code == ErrorCode.KAFKA_STORAGE_ERROR:
                    term.failed[replica] = _StorageError(exchange.request.broker_epoch)
                elif result.error_code == ErrorCode.NONE and (error := term.failed.get(replica)) is not None:
                    error.recovery = error.recovery or exchange

    def _add(self, rule: str, exchange: Exchange, error: int, why: str, tp: TopicPartition | None = None) -> None:
        sender = "" if exchange.client is None else f" of node {exchange.client}"
        request = f"{api_name(exchange.api)}{sender}{'' if tp is None else f' for {tp}'}"
        outcome = "success" if error == ErrorCode.NONE else ErrorCode(error).name
        seen = f"node {exchange.server} responded to {request} with {outcome}, but {why}"
        self._found.add(rule, seen, exchange.server, tp)

    def _check_producer_id(self, exchange: Exchange) -> None:
        if (error := exchange.response.error_code) == ErrorCode.NONE:
            if (number := exchange.response.producer_id) in self._producer_ids:
                why = f"node {self._producer_ids[number]} had already returned the producer id {number}"
                self._add("producer-id", exchange, error, why)
            self._producer_ids[number] = exchange.server

    def _check_broker_epoch(self, term: _Term, exchange: Exchange) -> None:
        broker = exchange.request.broker_id
        epoch = exchange.request.broker_epoch
        error = exchange.response.error_code
        if (known := term.known_epoch(broker, exchange)) is None:
            return
        is_stale = epoch != UNKNOWN_EPOCH and epoch < known
        if error == ErrorCode.NONE and is_stale:
            self._add("broker-epoch", exchange, error, f"it knew that {known:#x} had replaced broker epoch {epoch:#x}")
        is_rejected = error in (ErrorCode.STALE_BROKER_EPOCH, ErrorCode.BROKER_NOT_AVAILABLE)
        if is_rejected and epoch == known == self._znodes.broker_epoch(broker):
            self._add("broker-epoch", exchange, error, f"it knew the current broker epoch {epoch:#x}")

    def _check_isr_changes(self, term: _Term, exchange: Exchange) -> None:
        results = {
            (t.topic_id, result.partition_index): result for t in exchange.response.topics for result in t.partitions
        }
        for topic in exchange.request.topics:
            if (name := self._znodes.topic_name(topic.topic_id)) is None:
                continue
            for item in topic.partitions:
                tp = TopicPartition(name, item.partition_index)
                result = results.get((topic.topic_id, tp.partition))
                if result is None or not self._is_settled(name):
                    continue
                if why := self._isr_problem(term, exchange, tp, item, result):
                    self._add("alter-partition", exchange, result.error_code, why, tp)

    def _isr_problem(self, term: _Term, exchange: Exchange, tp: TopicPartition, item: Any, result: Any) -> str:
        error = result.error_code
        isr = item.new_isr or tuple(member.broker_id for member in item.new_isr_with_epochs)
        if (written := self._znodes.state(tp, result.partition_epoch if error == ErrorCode.NONE else None)) is None:
            return ""  # responses-match-zookeeper reports a success without a write
        state = written.state
        if error == ErrorCode.NONE:
            requested = exchange.request.broker_id, item.leader_epoch, isr
            stored = state.leader, state.leader_epoch, state.isr
            if not requested == stored == (result.leader_id, result.leader_epoch, result.isr):
                return f"the request has the (leader, leader epoch, ISR) {requested}, and ZooKeeper {stored}"
            is_new = written.t_us > (exchange.handled_us or 0) and exchange.connection.client_end is None
            if is_new and state.partition_epoch != item.partition_epoch + 1:
                return f"the request was for version {item.partition_epoch}, not {state.partition_epoch - 1}"
        elif error == ErrorCode.FENCED_LEADER_EPOCH and item.leader_epoch >= state.leader_epoch:
            return f"leader epoch {item.leader_epoch} is the latest"
        elif error == ErrorCode.INVALID_UPDATE_VERSION and item.partition_epoch == state.partition_epoch:
            return f"version {item.partition_epoch} is the latest"
        elif error == ErrorCode.INELIGIBLE_REPLICA and isr:
            are_eligible = all(self._is_eligible(term, exchange, tp, member) for member in isr)
            return f"all of {list(isr)} are live replicas, and none is shutting down" if are_eligible else ""
        return ""

    def _is_eligible(self, term: _Term, exchange: Exchange, tp: TopicPartition, broker: int) -> bool:
        epoch = self._znodes.broker_epoch(broker)
        is_known = epoch is not None and epoch == term.known_epoch(broker, exchange)
        is_live = is_known and epoch != self._stopping.get(broker)
        error = term.failed.get((broker, tp))
        has_failed = error is not None and error.explains_rejection(epoch, exchange)
        return is_live and not has_failed and broker in self._replicas(tp)

    def _unchanged_leader(self, term: _Term, exchange: Exchange, tp: TopicPartition) -> int | None:
        """Returns the leader if the controller must know it: it has no successor, and the state predates the request."""
        written = self._znodes.state(tp)
        if written is None or term.epoch != self._znodes.controller_epoch or written.t_us >= (exchange.handled_us or 0):
            return None
        return written.state.leader

    def _check_shutdown(self, term: _Term, exchange: Exchange) -> None:
        broker = exchange.request.broker_id
        remaining = {
            (partition.topic_name, partition.partition_index) for partition in exchange.response.remaining_partitions
        }
        for tp in self._znodes.partitions():
            replicas = self._znodes.fixed_replicas_of(tp)
            if tp in remaining or (replicas and (len(replicas) == 1 or broker not in replicas)):
                continue
            if self._unchanged_leader(term, exchange, tp) == broker and self._replicas(tp):
                why = f"node {broker} still leads that partition, and the response omits it"
                self._add("controlled-shutdown", exchange, ErrorCode.NONE, why, tp)

    def _check_elections(self, term: _Term, exchange: Exchange) -> None:
        is_preferred = exchange.request.election_type == ElectionType.PREFERRED
        for topic in exchange.response.replica_election_results:
            for result in topic.partition_result:
                tp = TopicPartition(topic.topic, result.partition_id)
                error = result.error_code
                leader = self._unchanged_leader(term, exchange, tp)
                if leader is None or not (replicas := self._replicas(tp)):
                    continue
                preferred = term.preferred_leader(tp, replicas[0], exchange)
                preferred_leads = leader != NO_LEADER and leader == preferred
                if error == ErrorCode.NONE:
                    self._add("elect-leaders", exchange, error, "it wrote no leader", tp)
                elif is_preferred and error == (
                    ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE if preferred_leads else ErrorCode.ELECTION_NOT_NEEDED
                ):
                    self._add("elect-leaders", exchange, error, f"{leader} leads the replicas {list(replicas)}", tp)
