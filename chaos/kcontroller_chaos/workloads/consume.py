"""The `consume` workload."""

from dataclasses import dataclass

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.history.operations import CONSUME
from kcontroller_chaos.workloads._records import MAX_RATE, RecordWorkload, read_fields
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.records import ClientError, Consumer
from pytest_kcontroller.infra.timing import scaled

MAX_WAIT_S = 0.5
"""Kafka's default `fetch.max.wait.ms`."""


@dataclass(frozen=True, kw_only=True)
class Consume(RecordWorkload):
    """Reads each partition from offset 0 and follows its end, without a consumer group."""

    kind = "consume"

    rate: float = parameter(2, "fetches per second of each client", least=0.01, most=MAX_RATE)

    async def run(self, on: Process) -> None:
        max_wait_s = min(MAX_WAIT_S, self.timeout_s / 4)
        timeout_s = scaled(self.timeout_s)
        with self._client(on) as (client, partition):
            consumer = Consumer(client, partition)
            while await on.tick(self.rate):
                operation = on.invoke(
                    CONSUME, topic=partition.topic, partition=partition.partition, offset=consumer.position
                )
                try:
                    fetched = await consumer.poll(max_wait_s=max_wait_s, timeout_s=timeout_s)
                except ClientError as error:
                    operation.fail(error.error)
                else:
                    reset = {} if fetched.reset_to is None else {"reset_to": fetched.reset_to}
                    operation.ok(**read_fields(fetched), **reset)
