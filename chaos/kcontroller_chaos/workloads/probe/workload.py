"""The `probe` workload.

Each client sends random Produce, Fetch, ListOffsets and OffsetForLeaderEpoch requests, for one partition or several.
Most go to the leader, and the others to a former leader, a follower or any broker. The client evaluates no response:
the record invariants check its records, and on `sim` the audit checks every response.

The first client also keeps a long poll open on each replica, which returns when the broker learns of a new leader
epoch. The client then reads and writes there at once, before the followers have caught up with a new leader.
"""

from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import NoReturn

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.history.operations import PROBE
from kcontroller_chaos.workloads._records import MAX_RATE, RecordWorkload, complete_batch, invoke_batch
from kcontroller_chaos.workloads.probe import reads
from kcontroller_chaos.workloads.probe.sender import Sender
from kcontroller_chaos.workloads.probe.view import View
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.records import Client, ClientError, Producer
from pytest_kcontroller.cluster.records.connections import Connection
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.wire.errors import ErrorCode

MAX_PARTITIONS = 4
"""The limit for one request."""
TO_LEADER = 0.8
"""The share of requests that go to the leader."""
OF_OTHER_TOPIC = 0.4
"""The share of requests for a topic other than the workload's own."""
WRITE = 0.45
"""The share of requests that write."""
REFRESH = 0.1
"""The share of requests that follow a Metadata request although no error required one."""
WATCH_MS = 8000
"""How long a long poll waits for a new leader epoch."""
REST_MS = 800
"""How long a long poll leaves out a partition after an error."""
LAST_WRITE_S = 10.0


@dataclass(frozen=True, kw_only=True)
class Probe(RecordWorkload):
    """Sends unusual and invalid record requests to leaders, followers and former leaders, also right after elections."""

    kind = PROBE

    clients: int = parameter(1, "number of clients", least=1, most=100)
    rate: float = parameter(4, "requests per second of each client", least=0.01, most=MAX_RATE)
    other_topics: bool = parameter(False, "also use all other topics; the record invariants ignore those records")

    def processes(self, partitions: Sequence[TopicPartition]) -> int:
        return self.clients

    def stop_s(self) -> float:
        return super().stop_s() + LAST_WRITE_S

    async def run(self, on: Process) -> None:
        view = View(on.partitions)
        sender = Sender(on, view, scaled(self.timeout_s) / 2, other_topics=self.other_topics)
        with closing(Client(on.cluster, client_id=f"{on.workload}-{on.number}")) as client:
            async with Nursery() as tasks:
                nodes = on.cluster.nodes if on.number == 0 else ()
                watches = [tasks.start(_watch(on, view, sender, node), name=f"watch {node}") for node in nodes]
                while await on.tick(self.rate):
                    try:
                        await _probe(on, view, sender, client)
                    except ClientError:
                        view.is_stale = True
                for task in watches:
                    task.cancel()
            if not sender.is_acknowledged:
                await _write_one(on, client, view.own[on.number % len(view.own)])


async def _write_one(on: Process, client: Client, tp: TopicPartition) -> None:
    """Without any acknowledged record, the record invariants would be `unknown`."""
    value = f"{on.workload}/{on.number}/last"
    operations = invoke_batch(on, tp, [value], acks=1, idempotent=False, probe=True)
    data = [value.encode()]
    producer = Producer(client, acks=1)
    sent = await producer.send(tp, data, data, timestamp_ms=on.clock.wall_ms(), timeout_s=scaled(LAST_WRITE_S))
    complete_batch(operations, sent)


async def _probe(on: Process, view: View, sender: Sender, client: Client) -> None:
    draw = on.rng
    if not (running := on.cluster.running):
        return
    if view.is_stale or draw.random() < REFRESH:
        await sender.refresh(client.connection(draw.choice(running)))
    first = draw.choice(view.others if view.others and draw.random() < OF_OTHER_TOPIC else view.own)
    known = view.partitions[first]
    if (node := known.leader) not in running or draw.random() >= TO_LEADER:
        view.is_stale |= node not in running
        candidates = (*known.former_leaders, *known.replicas, draw.choice(running))
        node = draw.choice([node for node in candidates if node in running])
    is_write = draw.random() < WRITE
    rest = [
        tp
        for tp in (*view.own, *view.others)
        if tp != first and draw.random() < (0.5 if view.partitions[tp].leader == node else 0.1)
    ]
    tps = [first, *rest][:MAX_PARTITIONS]
    draw.shuffle(tps)
    await (sender.write if is_write else sender.read)(client.connection(node), tps)


async def _watch(on: Process, view: View, sender: Sender, node: int) -> NoReturn:
    """A partition rests after an error that no newer leader epoch explains, so that the polls cannot spin."""
    with closing(Connection(on.cluster, node, f"{on.workload}-watch")) as connection:
        resting: list[TopicPartition] = []
        while True:
            hosted = (tp for tp in view.own if node in view.partitions[tp].replicas and tp not in resting)
            epochs = {tp: view.partitions[tp].leader_epoch for tp in hosted}
            if epochs and node in on.cluster.running:
                with suppress(ClientError):
                    errors = await sender.fetch(
                        connection, reads.watch(view, [*epochs], REST_MS if resting else WATCH_MS)
                    )
                    if on.running and (moved := [tp for tp in errors if errors[tp] == ErrorCode.FENCED_LEADER_EPOCH]):
                        await _after_election(on, view, sender, connection, moved)
                    failed = (tp for tp in errors if epochs[tp] == view.partitions[tp].leader_epoch)
                    resting = [*resting, *failed] if errors else []
                    continue
            await on.clock.sleep_us(REST_MS * 1000)
            resting = []


async def _after_election(on: Process, view: View, sender: Sender, to: Connection, tps: list[TopicPartition]) -> None:
    """Some leader epochs stay without records."""
    response = await sender.request(to, reads.latest_offsets(tps))
    leads = any(
        partition.error_code != ErrorCode.NOT_LEADER_OR_FOLLOWER
        for topic in response.topics
        for partition in topic.partitions
    )
    if on.rng.random() < (0.6 if leads else 0.1):
        await sender.write(to, tps)
    await sender.refresh(to)
    if on.rng.random() < (0.6 if leads else 0.2):
        await sender.read(to, tps)
