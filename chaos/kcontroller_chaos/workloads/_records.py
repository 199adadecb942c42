"""What the `produce`, `consume` and `probe` workloads share."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Any

from kcontroller_chaos.analysis.clients.records.values import as_short_text
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.history.operations import FAIL, OK, PRODUCE
from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads.process import Invocation, Process
from kcontroller_chaos.workloads.workload import Workload
from pytest_kcontroller.cluster.capabilities import BROKERS
from pytest_kcontroller.cluster.records import Client, Fetched, Sent
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.suggestions import nearest

MAX_RATE = 10_000


@dataclass(frozen=True, kw_only=True)
class RecordWorkload(Workload):
    """Gives each partition its own clients, so that an unavailable partition does not delay the others."""

    needs = (BROKERS,)

    topic: str = parameter("", "one of `[[topics]]`; empty means all of them")
    clients: int = parameter(1, "clients per partition", least=1, most=100)
    timeout_s: float = parameter(4, "timeout of one operation, including retries", unit="s", least=0.1, most=600)

    def check(self, topics: Mapping[str, int]) -> KeyProblem | None:
        if not topics:
            return "kind", f"{self.kind} needs a topic that exists from the start", "add [[topics]]"
        if self.topic and self.topic not in topics:
            return "topic", f"{self.topic!r} is not one of [[topics]]", nearest(self.topic, topics)
        return None

    def partitions(self, topics: Mapping[str, int]) -> Sequence[TopicPartition]:
        names = [self.topic] if self.topic else topics
        return [TopicPartition(name, number) for name in names for number in range(topics[name])]

    def processes(self, partitions: Sequence[TopicPartition]) -> int:
        return self.clients * len(partitions)

    def stop_s(self) -> float:
        return self.timeout_s + 1

    def effective_request_timeout_s(self) -> float:
        """Returns how long a client waits for one response: half of `timeout_s`, which leaves time to retry."""
        return scaled(self.timeout_s) / 2

    @contextmanager
    def _client(self, on: Process, *, whole_timeout: bool = False) -> Iterator[tuple[Client, TopicPartition]]:
        """Yields the process's client and partition."""
        name = f"{on.workload}-{on.number}"
        timeout_s = self.effective_request_timeout_s()
        client = Client(on.cluster, client_id=name, request_timeout_s=timeout_s, whole_timeout=whole_timeout)
        with closing(client):
            yield client, on.partitions[on.number % len(on.partitions)]


def up_to(draw: Random, most: int) -> int:
    """Returns a log-uniform integer from 1 to `most`. With 1, it leaves the random stream unchanged."""
    return 1 if most == 1 else min(most, int((most + 1) ** draw.random()))


def invoke_batch(
    on: Process, partition: TopicPartition, values: Sequence[str], numbers: Sequence[int] = (), **fields: Any
) -> list[Invocation]:
    """Starts one `produce` operation per record. `numbers` has the `{n}` of each, if they have one."""
    where = {"topic": partition.topic, "partition": partition.partition}
    operations = []
    for index, text in enumerate(values):
        value = as_short_text(text.encode())
        number = {"n": numbers[index]} if numbers else {}
        position = {"batch_index": index} if index else {}
        operations.append(on.invoke(PRODUCE, **where, value=value, **number, **fields, **position))
    return operations


def complete_batch(operations: Sequence[Invocation], sent: Sent) -> None:
    for index, operation in enumerate(operations):
        if sent.type == FAIL:
            operation.fail(str(sent.error), resends=sent.resends)
        elif sent.type != OK or sent.offset is None:
            operation.info(str(sent.error), resends=sent.resends)
        else:
            offset = sent.offset + index
            operation.ok(offset=offset, node=sent.node, leader_epoch=sent.leader_epoch, resends=sent.resends)


def read_fields(fetched: Fetched) -> dict[str, Any]:
    """Returns the fields that a successful read adds to its operation."""
    records = [
        [record.offset, record.leader_epoch, None if record.value is None else as_short_text(record.value)]
        for record in fetched.records
    ]
    after_records = fetched.records[-1].offset + 1 if records else fetched.offset
    markers = (
        {"next_offset": fetched.next_offset} if fetched.next_offset > after_records and fetched.reset_to is None else {}
    )
    return {"node": fetched.node, "high_watermark": fetched.high_watermark, "records": records, **markers}
