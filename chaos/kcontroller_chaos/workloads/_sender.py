"""One client of the `produce` workload: it sends batches, and records them as operations."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import Any

from kcontroller_chaos.faults.input import Aborted, Input, Malformed, Repeated, Tombstone
from kcontroller_chaos.history.operations import ABORTED, FAIL, OK
from kcontroller_chaos.workloads._contents import Content
from kcontroller_chaos.workloads._records import complete_batch, invoke_batch
from kcontroller_chaos.workloads.process import Invocation, Process
from pytest_kcontroller.cluster.records import Client, ClientError, Producer, Sent
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode

TRANSACTION_STEP_S = 30.0
"""The first transaction waits until Kafka has created its internal topic."""
DELETED_KEY = "deleted"


@dataclass(slots=True, kw_only=True)
class Sender:
    """`fields` are added to each operation."""

    on: Process
    client: Client
    partition: TopicPartition
    producer: Producer
    unsent: Iterator[Content]
    fields: Mapping[str, Any]
    timeout_s: float
    _needs_key: bool = False
    _turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    """The workload and a fault share the client."""

    def take(self, count: int) -> list[Content]:
        return list(islice(self.unsent, count))

    async def send(self, batch: Sequence[Content], *, has_repeats: bool = False) -> Sent:
        async with self._turn:
            operations = self._invoke(batch, has_repeats=has_repeats)
            values, keys = _encode(batch)
            timestamp_ms = self.on.clock.wall_ms()
            send = partial(
                self.producer.send, self.partition, values, timestamp_ms=timestamp_ms, timeout_s=self.timeout_s
            )
            has_keys = any(keys)
            default_keys = values if self._needs_key else None
            sent = await send(keys if has_keys else default_keys)
            if not (self._needs_key or has_keys) and (sent.type, sent.error) == (FAIL, ErrorCode.INVALID_RECORD.name):
                self._needs_key = True  # the topic is compacted; with unique keys, it keeps every record
                sent = await send(values)
            complete_batch(operations, sent)
            return sent

    async def send_input(self, fault: Input) -> None:
        """Raises EnvironmentFailure unless all its records are acknowledged."""
        batch = self.take(fault.records)
        match fault:
            case Aborted():
                await self._send_in_transaction(batch, commit=False)
                await self._send_in_transaction(self.take(fault.records), commit=True)
                return
            case Repeated():
                batch *= 2
            case Tombstone():
                batch = [Content(None, DELETED_KEY) for _ in batch]
            case Malformed():
                batch = [Content(fault.value, "" if content.key_has_number else content.key) for content in batch]
        sent = await self.send(batch, has_repeats=isinstance(fault, Repeated | Malformed))
        if sent.type != OK:
            raise EnvironmentFailure(f"{self.partition} did not acknowledge the records: {sent.message or sent.error}")

    async def _send_in_transaction(self, batch: Sequence[Content], *, commit: bool) -> None:
        # Every campaign loads this module, and a simulated one has no transactions.
        from pytest_kcontroller.cluster.records.transactions import Transaction

        name = f"kcontroller-{self.on.workload}-{self.on.number}"
        transaction = Transaction(self.client, self.partition, name, scaled(TRANSACTION_STEP_S))
        async with self._turn:
            operations = self._invoke(batch)
            sent = Sent(type="info", error=ABORTED)
            try:
                offset = await transaction.write(*_encode(batch), timestamp_ms=self.on.clock.wall_ms(), commit=commit)
                sent = Sent(type="ok", offset=offset) if commit else sent
            except ClientError as error:
                sent = Sent(type="info", error=error.error)
                raise
            finally:
                complete_batch(operations, sent)

    def _invoke(self, batch: Sequence[Content], *, has_repeats: bool = False) -> list[Invocation]:
        """A tombstone is no message. Idempotence does not remove what the application itself repeats."""
        texts = [content.value for content in batch if content.value is not None]
        numbers = [content.n for content in batch if content.n is not None]
        fields = {**self.fields, "idempotent": False} if has_repeats else self.fields
        return invoke_batch(self.on, self.partition, texts, numbers, **fields)


def _encode(batch: Sequence[Content]) -> tuple[list[bytes | None], list[bytes | None]]:
    """Returns the values and the keys."""
    values = [None if content.value is None else content.value.encode() for content in batch]
    return values, [content.key.encode() or None for content in batch]
