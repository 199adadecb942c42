"""The rules for Produce, and for the batches that a leader appends (KIP-32, KIP-98, KIP-360, KIP-966).

A batch passes three steps in the model (see the package's docstring):

1. The broker reads the request (`handled`). The batch is noted as not yet appended.
2. The broker writes to its log (`appended`). The write must match a noted batch that the topic's config allows.
3. The broker responds (`answered`). An error needs a cause. A success needs the batch in the log, and with acks=all below
   `Led.ceiling`. With acks=all, the response is due once `Led.floor` has passed the batch.

The steps share three pieces of state:

    state                        step 1            step 2                             step 3
    `_requests`, with each       adds the request  sets `_Batch.stored`, if only one  removes the request
    request's `_Batch` objects                     batch can have been written
    `_unappended`, the same      adds each batch   removes the written batch          removes a batch that was not
    batches by content                                                                written
    `Led`, which the other       adds a retry's    moves the log end, and adds the    raises the high watermark after
    rules read too               wait              request's wait                     a success with acks=all
"""

from collections.abc import Collection
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.audit.auditor import Skip
from kcontroller_chaos.audit.configs import PROPAGATION_US
from kcontroller_chaos.audit.exchanges import Exchange
from kcontroller_chaos.audit.leader.admission import (
    ACKS_ALL,
    fingerprint,
    note_producer,
    original_of,
    rejections,
    wrong_timestamp,
)
from kcontroller_chaos.audit.leader.brokers import Brokers
from kcontroller_chaos.audit.leader.partition import Awaited, Broker, Led, Wait, index_of
from kcontroller_chaos.audit.leader.report import RESPONSES, Report, stale_config
from kcontroller_chaos.audit.leader.responses import Rules
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.simulated import WALL_START_MS
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import PartitionProduceResponse
from pytest_kcontroller.wire.records import (
    BatchHeader,
    InvalidBatchError,
    read_header,
    validate_produced,
    with_max_timestamp,
)

_FIRST_VERSION_WITH_APPEND_TIME = 2
_CONFIG_WAIT_US = 1_000_000
"""The shortest time for which a topic's first batch waits for its config."""
_AFTER_APPEND = (
    *(ErrorCode.NONE, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.KAFKA_STORAGE_ERROR),
    *(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, ErrorCode.REQUEST_TIMED_OUT),
)
"""The results that a batch in the log can have."""
_JUMPED = Skip("log append time", "a fault may have changed the broker's clock")


@dataclass(slots=True, eq=False)
class _Batch:
    """One partition of a request."""

    tp: TopicPartition
    records: bytes
    header: BatchHeader | None
    """None if the batch is malformed."""
    acks: int
    led: Led | None
    """The partition's model when the request arrived, or None if the broker did not lead it."""
    log_end: int
    """The log end offset when the request arrived."""
    wait: Wait | None = None
    """The request's wait, if it has acks=all and only this batch."""
    stored: BatchHeader | None = None
    """The batch in the log, if it was appended as soon as the request arrived."""
    causes: set[int] = field(default_factory=set)
    """The errors that had a cause when the request arrived. Kept only for a request with several batches."""
    rejected_with: int | None = None
    """The error with which a fault has rejected the batch."""


@dataclass(slots=True)
class _Request:
    batches: list[_Batch]
    wait: Wait
    configured: bool
    """Whether the broker had the configs, so that it decided on each batch as soon as the request arrived."""
    new_topics: list[str]
    """The topics whose configs the broker first needed for this request."""


class ProduceRules(Rules):
    """A response for several partitions waits for the last one. Only that for one partition shows the current state."""

    def __init__(self, brokers: Brokers, report: Report) -> None:
        super().__init__(brokers, report)
        self._requests = WeakKeyDictionary[Exchange, _Request]()
        self._unappended: dict[tuple[object, ...], list[_Batch]] = {}
        """(broker, partition, fingerprint) -> the requested batches that the broker may still append."""
        self._latest: dict[int, _Request] = {}
        """The request that each broker has read last."""
        self._hidden_successes: dict[tuple[Broker, str], tuple[int, int]] = {}
        """(broker, partition) -> the time and the error with which a fault has replaced a success in the next response."""

    def handled(self, exchange: Exchange, broker: Broker) -> None:
        """Notes the request's batches, before the broker acts on them."""
        request = exchange.request
        batches: list[_Batch] = []
        new_topics: list[str] = []
        for topic in request.topic_data:
            for entry in topic.partition_data:
                tp = TopicPartition(topic.name, entry.index)
                records = entry.records or b""
                try:
                    header = validate_produced(records)
                except InvalidBatchError:
                    header = None
                led = broker.led.get(tp)
                batch = _Batch(tp, records, header, request.acks, led, 0 if led is None else led.end)
                batches.append(batch)
                if header is not None:
                    self._unappended.setdefault((broker, tp, fingerprint(header)), []).append(batch)
                if led is not None and tp.topic not in broker.config_needed_us:
                    broker.config_needed_us[tp.topic] = self.now_us()
                    new_topics.append(tp.topic)
        configured = all(batch.tp.topic in broker.configured for batch in batches)
        state = self._requests[exchange] = _Request(batches, Wait(), configured, new_topics)
        self._latest[broker.id] = state
        if len(batches) > 1:
            for batch in batches:
                batch.causes = self._causes(broker, batch)
        elif batches and request.acks == ACKS_ALL:
            (batch,) = batches
            batch.wait = state.wait
            # A retry of an idempotent producer is not appended again. It waits for the original batch.
            if configured and batch.led and batch.header and (original := original_of(batch.led, batch.header)):
                self._make_due_when_committed(batch.led, state.wait, original)
                batch.led.raise_floor(self.now_us())

    def rejected_by_fault(self, broker: Broker, partitions: Collection[str], code: int) -> None:
        """Notes that the broker will return this error for these partitions of the request that it has just read."""
        state = self._latest[broker.id]
        for batch in state.batches:
            if str(batch.tp) in partitions:
                batch.rejected_with = code
                self._stop_expecting_append(broker, batch)
        remaining_topics = {batch.tp.topic for batch in state.batches if batch.rejected_with is None}
        if not remaining_topics:
            state.wait.end()
        for topic in state.new_topics:
            if topic not in remaining_topics:
                broker.config_needed_us.pop(topic, None)

    def failed_after_append(self, broker: Broker, partitions: Collection[str], code: int) -> None:
        """Notes that the response that the broker writes now has this error in place of these partitions' success."""
        for partition in partitions:
            self._hidden_successes[broker, partition] = (self.now_us(), code)  # with acks=0, no response follows

    def _make_due_when_committed(self, led: Led, wait: Wait, stored: BatchHeader) -> None:
        """Makes the response due when the batch is certainly committed."""
        wait.led.append(led)
        led.waits[wait] = Awaited(stored.next_offset, committed=True, produced=True)

    def _wall_ms(self, broker: Broker) -> int | None:
        return None if broker.id in self.brokers.jumped else WALL_START_MS + self.now_us() // 1000

    def _causes(self, broker: Broker, batch: _Batch) -> set[int]:
        """Returns the errors with which the broker may reject the batch now."""
        causes = set(self.role_errors(broker, batch.tp))
        if batch.acks not in (0, 1, ACKS_ALL):
            causes.add(ErrorCode.INVALID_REQUIRED_ACKS)
        if (led := broker.led.get(batch.tp)) is not None:
            for config in broker.configs.in_use(broker.id, batch.tp.topic, self.now_us()):
                certain, possible = rejections(
                    led, config, batch.records, batch.header, batch.acks, self._wall_ms(broker)
                )
                causes |= certain | possible
        return causes

    def appended(self, led: Led, stored: BatchHeader) -> None:
        """Checks a batch that a leader has written to its log."""
        broker = led.broker
        tp = led.tp
        now_us = self.now_us()
        self.report.checked(RESPONSES)
        if tp.topic not in broker.configured and now_us <= broker.config_needed_us[tp.topic] + PROPAGATION_US:
            broker.config_needed_us[tp.topic] = -FOREVER
        was_configured = tp.topic in broker.configured
        broker.configured.add(tp.topic)
        seen = f"broker {broker.id} appended a batch to {tp} at offset {stored.base_offset}"
        if not (waiting := self._unappended.get(key := (broker, tp, fingerprint(stored)))):
            self.report.add(RESPONSES, "unrequested-append", f"{seen} that no request contained", broker, tp)
        else:
            batch = _source_of(stored, waiting)
            waiting.remove(batch)
            if not waiting:  # no other request has an equal batch, so the write belongs to this one
                del self._unappended[key]
                if batch.led is led:
                    batch.stored = stored
                    if batch.wait is not None and was_configured:
                        self._make_due_when_committed(led, batch.wait, stored)
            if problem := _misplaced(led, stored):
                self.report.add(RESPONSES, "append", f"{seen}, but {problem} ({led.describe()})", broker, tp)
            elif problem := self._against_config(led, batch, stored):
                excuses = stale_config(broker, tp.topic, now_us)
                self.report.add(RESPONSES, "append", f"{seen}, but {problem} ({led.describe()})", broker, tp, **excuses)
        _extend_log(led, stored, now_us)

    def _against_config(self, led: Led, batch: _Batch, stored: BatchHeader) -> str:
        """Describes what is wrong with an append, unless one of the configs that the broker may be using allows it."""
        broker = led.broker
        wall_ms = self._wall_ms(led.broker)
        problem = ""
        if wall_ms is None and stored.has_log_append_time:
            self.report.skip(_JUMPED, led.tp)
        for config in reversed(broker.configs.in_use(broker.id, led.tp.topic, self.now_us())):
            if errors := rejections(led, config, batch.records, batch.header, batch.acks, wall_ms)[0]:
                problem = f"it must be rejected with {ErrorCode(min(errors)).name}"
            elif not (problem := wrong_timestamp(config, batch.records, batch.header, stored, wall_ms)):
                return ""
        return problem

    def abandoned(self, exchange: Exchange, broker: Broker) -> None:
        """Checks that the response is not overdue. The state is kept, because the broker may still respond."""
        if (state := self._requests.get(exchange)) is not None and exchange.request.acks != 0:
            timeout_us = max(0, exchange.request.timeout_ms) * 1000
            config_us = 0 if state.configured else max(timeout_us, _CONFIG_WAIT_US)
            replication_us = timeout_us if exchange.request.acks == ACKS_ALL else 0
            self.check_wait(exchange, broker, state.wait, config_us + replication_us)

    def answered(self, exchange: Exchange, broker: Broker) -> None:
        """Checks the time of the response, and its result for each batch."""
        self.abandoned(exchange, broker)
        state = self._requests.pop(exchange)
        results = [result for topic in exchange.response.responses for result in topic.partition_responses]
        is_single = len(results) == 1
        # An error can be checked only if the model knows the state in which the broker decided on the batch.
        is_exact = is_single or (state.configured and len({batch.tp for batch in state.batches}) == len(results))
        for batch, result in zip(state.batches, results, strict=True):
            if state.configured:
                self._stop_expecting_append(broker, batch)
            if not self.brokers.is_known(broker, batch.tp):
                continue
            if batch.acks == 0 or (batch.stored is not None and result.error_code not in _AFTER_APPEND):
                seen = (
                    f"{self.describe(exchange, broker, batch.tp)} with acks={batch.acks} got error {result.error_code}"
                )
                written = "although the batch was written" if batch.acks else "although no response is allowed"
                self.report.add(RESPONSES, "produce-result", f"{seen}, {written}", broker, batch.tp)
            elif result.error_code == ErrorCode.NONE:
                self._check_success(exchange, broker, batch, result, is_single=is_single)
            elif self._hidden_successes.get((broker, str(batch.tp))) == (self.now_us(), result.error_code):
                if is_exact:
                    self._check_success(exchange, broker, batch, result, is_single=is_single)
            elif is_exact and result.error_code != batch.rejected_with:
                self._check_failure(exchange, broker, batch, result.error_code, configured=state.configured)
        self._hidden_successes.clear()

    def _stop_expecting_append(self, broker: Broker, batch: _Batch) -> None:
        """Removes the batch from `_unappended`, so that a later write of it counts as unrequested."""
        if batch.header is None:
            return
        key = (broker, batch.tp, fingerprint(batch.header))
        waiting = self._unappended.get(key, [])
        if batch in waiting:
            waiting.remove(batch)
            if not waiting:
                del self._unappended[key]

    def _check_failure(self, exchange: Exchange, broker: Broker, batch: _Batch, code: int, *, configured: bool) -> None:
        """Checks that the error had a cause when the request arrived, while it waited, or now."""
        tp = batch.tp
        since_us = exchange.handled_us or 0
        now_us = self.now_us()
        causes = batch.causes | self._causes(broker, batch)
        timeout_us = exchange.request.timeout_ms * 1000
        waited_us = now_us - since_us + 1
        if batch.acks == ACKS_ALL:
            if batch.led is not broker.led.get(tp):
                causes.add(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            for led in filter(None, (batch.led, broker.led.get(tp))):
                highest = max(config.min_isr for config in broker.configs.in_use(broker.id, tp.topic, since_us))
                replicas = len(led.replicas) if led.settled_us < since_us else highest  # a reassignment changes the cap
                if min(led.isr_sizes(since_us)) < min(highest, replicas):
                    causes.add(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
            if waited_us >= timeout_us:
                causes.add(ErrorCode.REQUEST_TIMED_OUT)
        if not configured and waited_us >= max(timeout_us, _CONFIG_WAIT_US):
            causes.add(ErrorCode.REQUEST_TIMED_OUT)
        if not configured and batch.led is not broker.led.get(tp):
            causes.add(ErrorCode.REQUEST_TIMED_OUT)  # it became the leader while it waited for another config
        self.check_error(exchange, broker, tp, code, causes, **stale_config(broker, tp.topic, since_us))

    def _check_success(
        self, exchange: Exchange, broker: Broker, batch: _Batch, result: PartitionProduceResponse, *, is_single: bool
    ) -> None:
        """Checks that the acknowledged batch is in the log, and with acks=all that it can be committed."""
        tp = batch.tp
        now_us = self.now_us()
        led = broker.led.get(batch.tp)
        if not is_single and (led is None or led is not batch.led):
            return
        if not self.is_served(exchange, broker, tp, ErrorCode.NONE, self.role_errors(broker, tp)) or led is None:
            return
        seen = f"broker {broker.id} acknowledged a batch for {tp} at offset {result.base_offset} with acks={batch.acks}"
        at = index_of(led.batches, result.base_offset)
        stored = led.batches[at] if at < len(led.batches) else None
        if stored is None or batch.header is None or not _is_stored(batch, batch.header, stored, result, led):
            self.report.add(RESPONSES, "produce-result", f"{seen}, but the log has another batch there", broker, tp)
            return
        has_time = stored.has_log_append_time and exchange.version >= _FIRST_VERSION_WITH_APPEND_TIME
        if result.log_append_time_ms != (stored.max_timestamp if has_time else -1):
            self.report.add(RESPONSES, "produce-result", f"{seen}, but with a wrong log append time", broker, tp)
        if batch.acks != ACKS_ALL:
            return
        led.raise_ceiling(now_us)
        since_us = now_us if is_single else exchange.handled_us or 0
        is_reassigned = not is_single and led.settled_us >= since_us
        if has_resigned := batch.stored is not None and batch.led is not led:
            problem = "it had lost the leadership since the append"
        elif led.ceiling < stored.next_offset:
            problem = f"only offsets below {led.ceiling} are committed"
            since_us = min(since_us, led.reported_us)
        elif len(led.isr) < led.min_isr(since_us)[0] and not is_reassigned:
            problem = "the ISR is below min.insync.replicas"
        else:
            problem = ""
        if problem:
            excuses = {} if has_resigned else stale_config(broker, tp.topic, since_us)
            self.report.add(RESPONSES, "acks-all", f"{seen}, but {problem} ({led.describe()})", broker, tp, **excuses)
        _note_committed(led, stored)


def _extend_log(led: Led, stored: BatchHeader, now_us: int) -> None:
    """Adds an appended batch to the partition's model."""
    led.raise_ceiling(now_us)
    note_producer(led, stored)
    for position in led.followers.values():
        if position.end == led.end:  # it had the whole log until this append
            position.behind_us = now_us
    led.end = stored.next_offset
    led.step(now_us)


def _note_committed(led: Led, stored: BatchHeader) -> None:
    """Raises the model's high watermark past a batch that was acknowledged with acks=all."""
    led.reported = max(led.reported, stored.next_offset)
    led.floor = max(led.floor, led.reported)
    led.ceiling = max(led.ceiling, led.reported)


def _source_of(stored: BatchHeader, waiting: list[_Batch]) -> _Batch:
    """Returns the latest batch with the stored records, or else the latest. Different records can share a fingerprint."""
    if len(waiting) > 1:
        for batch in reversed(waiting):
            stamped = with_max_timestamp(
                batch.records, stored.max_timestamp, log_append_time=stored.has_log_append_time
            )
            if read_header(stamped).crc == stored.crc:
                return batch
    return waiting[-1]


def _misplaced(led: Led, stored: BatchHeader) -> str:
    """Describes what is wrong with an appended batch under any topic config, if anything."""
    if (stored.base_offset, stored.leader_epoch) != (led.end, led.epoch):
        return f"its offset or its leader epoch {stored.leader_epoch} is wrong"
    if (original := original_of(led, stored)) is not None:
        return f"it repeats the idempotent producer's batch at offset {original.base_offset}"
    return ""


def _is_stored(
    batch: _Batch, header: BatchHeader, stored: BatchHeader, result: PartitionProduceResponse, led: Led
) -> bool:
    """A retry of an idempotent producer gets the offset of the original, which is identified by its sequence numbers."""
    if stored.base_offset != result.base_offset or batch.stored not in (None, stored):
        return False
    if header.producer_id >= 0:
        return fingerprint(header)[:4] == fingerprint(stored)[:4]
    return fingerprint(header) == fingerprint(stored) and (batch.led is not led or stored.base_offset >= batch.log_end)
