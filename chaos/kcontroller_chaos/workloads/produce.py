"""The `produce` workload."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from itertools import count

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.history.operations import FAIL, OK
from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads._records import MAX_RATE, RecordWorkload, complete_batch, invoke_batch, up_to
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.records import ACKS_ALL, Producer
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.wire.errors import ErrorCode


@dataclass(frozen=True, kw_only=True)
class Produce(RecordWorkload):
    """Writes records with unique values, one request at a time."""

    kind = "produce"

    rate: float = parameter(5, "bursts per second of each client", least=0.01, most=MAX_RATE)
    acks: int | str = parameter("all", "the producer's `acks`", choices=("0", "1", "-1", "all"))
    idempotent: bool = parameter(False, "use an idempotent producer, which also retries when the outcome is unknown")
    batch: int = parameter(1, "greatest number of records in a request", least=1, most=1000)
    burst: int = parameter(1, "greatest number of requests that are sent without a pause", least=1, most=1000)
    ready_s: float = parameter(
        0, "how long the schedule waits for each client's first acknowledgement", unit="s", least=0, most=3600
    )

    @property
    def _acks(self) -> int:
        return ACKS_ALL if self.acks == "all" else int(self.acks)

    def check(self, topics: Mapping[str, int]) -> KeyProblem | None:
        if self.idempotent and self._acks != ACKS_ALL:
            return "idempotent", "an idempotent producer needs acks=all", 'set `acks = "all"`, or remove `idempotent`'
        if self.ready_s and self._acks == 0:
            return "ready_s", "a producer with acks=0 gets no acknowledgement", "change `acks`, or remove `ready_s`"
        return super().check(topics)

    async def run(self, on: Process) -> None:
        with self._client(on) as (client, partition):
            producer = Producer(client, acks=self._acks, idempotent=self.idempotent)
            numbers = count()
            needs_key = False
            while await on.tick(self.rate):
                for _ in range(up_to(on.rng, self.burst)):
                    values = [f"{on.workload}/{on.number}/{next(numbers)}" for _ in range(up_to(on.rng, self.batch))]
                    operations = invoke_batch(on, partition, values, acks=self._acks, idempotent=self.idempotent)
                    data = [value.encode() for value in values]
                    send = partial(
                        producer.send,
                        partition,
                        data,
                        timestamp_ms=on.clock.wall_ms(),
                        timeout_s=scaled(self.timeout_s),
                    )
                    sent = await send(data if needs_key else None)
                    if not needs_key and (sent.type, sent.error) == (FAIL, ErrorCode.INVALID_RECORD.name):
                        needs_key = True  # the topic is compacted; with unique keys, it keeps every record
                        sent = await send(data)
                    complete_batch(operations, sent)
                    if sent.type == OK:
                        on._ready.set()
                    if not on.running:
                        return
