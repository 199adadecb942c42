"""Decides which batches of a Produce request are refused, so that no refusal contradicts the producer's sequence numbers."""

from collections.abc import Collection, Iterable
from copy import copy
from dataclasses import replace

from pytest_kcontroller.infra.kafka_relay.calls import Call
from pytest_kcontroller.infra.kafka_relay.rules import Match, Rules
from pytest_kcontroller.model.request_faults import OF_CONTENT, TRANSIENT
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import NO_PRODUCER_ID, BatchHeader, InvalidBatchError, read_header

MAX_IN_FLIGHT = 5
"""The most batches of one partition that an idempotent producer sends without a response."""
_FIRST_ABORTABLE_VERSION = 11
_OLD_FORMAT = BatchHeader._make([0] * len(BatchHeader._fields))._replace(producer_id=NO_PRODUCER_ID, record_count=1)
"""Stands for a message set of Kafka 0.10, which has no header."""

Batches = dict[str, BatchHeader]
"""By partition."""


def batches_of(call: Call) -> Batches:
    batches = {}
    for name, data in call.partitions(call.request):
        try:
            batches[name] = read_header(data.records or b"")
        except InvalidBatchError:
            batches[name] = _OLD_FORMAT
    return batches


def without_batches(call: Call, partitions: Collection[str]) -> bytes | None:
    """Returns the frame of a Produce request for the other partitions, or None if there are none."""
    rest = copy(call.request)
    rest.topic_data = []
    for topic in call.request.topic_data:
        name = call.topic_name(topic)
        if kept := [data for data in topic.partition_data if f"{name}-{data.index}" not in partitions]:
            rest.topic_data.append(replace(topic, partition_data=kept))
    return call.with_body(rest) if rest.topic_data else None


class Producers:
    """What the brokers have received from each idempotent producer."""

    def __init__(self, rules: Rules) -> None:
        self._rules = rules
        self._highest: dict[tuple[int, str], tuple[int, int]] = {}
        """By producer id and partition: the highest epoch and first sequence number that were forwarded."""
        self._overtaking: dict[tuple[int, int, str], list[ErrorCode]] = {}
        """By producer id, epoch and partition: the errors for the batches behind a refused first batch."""

    def refuse(self, batches: Batches, matches: Iterable[Match]) -> dict[str, ErrorCode]:
        """Returns the error of each refused partition. The caller must forward the others."""
        errors = self._refuse_overtaking(batches) if self._overtaking else {}
        for match in matches:
            open_partitions = [name for name in match.partitions if name not in errors]
            hit = [name for name in open_partitions if self._can_get(match.rule.error, name, batches[name])]
            if hit:
                errors |= self._hit(replace(match, partitions=hit), batches)

        for name, batch in batches.items():
            if batch.producer_id != NO_PRODUCER_ID and name not in errors and self._is_new(name, batch):
                self._highest[batch.producer_id, name] = batch.producer_epoch, batch.base_sequence
        return errors

    def _refuse_overtaking(self, batches: Batches) -> dict[str, ErrorCode]:
        """A broker accepts any sequence number from a producer that it does not know yet (KAFKA-15591).

        So the pipelined batches behind a refused first batch would overtake it, and they get its error instead. After
        any later batch, the broker itself refuses them.
        """
        errors = {}
        for name, batch in batches.items():
            key = batch.producer_id, batch.producer_epoch, name
            if batch.base_sequence > 0 and self._overtaking.get(key):
                errors[name] = self._overtaking[key].pop()
            else:
                self._overtaking.pop(key, None)
        return errors

    def _hit(self, match: Match, batches: Batches) -> dict[str, ErrorCode]:
        error = match.error
        if error == ErrorCode.TRANSACTION_ABORTABLE and match.call.version < _FIRST_ABORTABLE_VERSION:
            error = ErrorCode.INVALID_TXN_STATE  # what Kafka tells such a client
        self._rules.hit(match, error)
        for name in match.partitions:
            batch = batches[name]
            if error.name in TRANSIENT and batch.producer_id != NO_PRODUCER_ID and batch.base_sequence == 0:
                self._overtaking[batch.producer_id, batch.producer_epoch, name] = [error] * (MAX_IN_FLIGHT - 1)
        return dict.fromkeys(match.partitions, error)

    def _can_get(self, error: str, partition: str, batch: BatchHeader) -> bool:
        if error == ErrorCode.TRANSACTION_ABORTABLE.name:
            return batch.is_transactional
        return error not in OF_CONTENT or batch.producer_id == NO_PRODUCER_ID or self._is_new(partition, batch)

    def _is_new(self, partition: str, batch: BatchHeader) -> bool:
        highest = self._highest.get((batch.producer_id, partition), (-1, -1))
        return (batch.producer_epoch, batch.base_sequence) > highest
