"""Sends the requests of one probing client, and records them."""

from collections.abc import Sequence
from dataclasses import replace

from kcontroller_chaos.history.operations import FAIL, OK, PROBE
from kcontroller_chaos.workloads._records import complete_batch, invoke_batch
from kcontroller_chaos.workloads.probe import reads
from kcontroller_chaos.workloads.probe.view import View, by_topic
from kcontroller_chaos.workloads.probe.writes import Batch, Batches
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.records import ACKS_ALL, ClientError, Sent
from pytest_kcontroller.cluster.records.connections import Connection
from pytest_kcontroller.cluster.records.producer import NO_ACKNOWLEDGEMENT, proves_not_appended
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Request, Response
from pytest_kcontroller.wire.messages import (
    APIS,
    FetchRequest,
    MetadataRequest,
    MetadataRequestTopic,
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    TopicProduceData,
)

OLD_VERSION = 0.15
"""The share of requests that have a random version instead of the newest."""
ACKS = (*[ACKS_ALL] * 18, *[1] * 9, 0, 0, 2)
IDEMPOTENT = 0.75
"""The share of the batches with acks=all."""
FIRST_VERSION_WITH_STORAGE_ERROR = 4
"""An older Produce response reports a failed write as NOT_LEADER_OR_FOLLOWER, although the batch may be in the log."""
_MOVED = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


class Sender:
    """Each method sends one request without a retry, and raises ClientError if there is no response."""

    def __init__(self, on: Process, view: View, timeout_s: float, *, other_topics: bool) -> None:
        self._on = on
        self._view = view
        self._draw = on.rng
        self._timeout_s = timeout_s
        self._batches = Batches(on, view)
        self.is_acknowledged = False
        """Whether a `produce` operation has succeeded."""
        own = [MetadataRequestTopic(name=name) for name in dict.fromkeys(tp.topic for tp in view.own)]
        self._metadata = MetadataRequest(topics=None if other_topics else own, allow_auto_topic_creation=False)

    async def refresh(self, to: Connection) -> None:
        self._view.update(await to.request(self._metadata, self._timeout_s))

    async def read(self, to: Connection, tps: Sequence[TopicPartition]) -> None:
        view = self._view
        draw = self._draw
        if (kind := draw.random()) < 0.5:
            request = reads.fetch(view, tps, draw, round(self._timeout_s * 1000))
            await self.fetch(to, request, self._version(request))
        elif kind < 0.8:
            await self.request(to, reads.list_offsets(view, tps, draw))
        else:
            await self.request(to, reads.epoch_ends(view, tps, draw))

    async def fetch(
        self, to: Connection, request: FetchRequest, version: int | None = None
    ) -> dict[TopicPartition, int]:
        """Returns the error code of each partition that has one."""
        errors = {}
        for topic in (await self._exchange(to, request, version, request.max_wait_ms)).responses:
            for result in topic.partitions:
                known = self._view.partitions[tp := TopicPartition(topic.topic, result.partition_index)]
                if result.error_code:
                    errors[tp] = result.error_code
                elif known.leader == to.node:
                    known.end = max(0, result.high_watermark)
        return errors

    async def request[R: Response](self, to: Connection, request: Request[R]) -> R:
        return await self._exchange(to, request, self._version(request))

    async def write(self, to: Connection, tps: Sequence[TopicPartition]) -> None:
        """Only the workload's own partitions get `produce` operations, and only until a batch is acknowledged."""
        draw = self._draw
        await to.open(self._timeout_s)
        acks = draw.choice(ACKS)
        timeout_ms = round(self._timeout_s * draw.choice((0, 1, 100, *[1000] * 5)))
        batches = {
            tp: self._batches.idempotent(tp)
            if acks == ACKS_ALL and draw.random() < IDEMPOTENT
            else self._batches.plain(tp)
            for tp in tps
        }
        entries = by_topic((tp, PartitionProduceData(index=tp.partition, records=batches[tp].data)) for tp in tps)
        topics = [TopicProduceData(name=name, partition_data=partitions) for name, partitions in entries]
        request = ProduceRequest(acks=acks, timeout_ms=timeout_ms, topic_data=topics)
        operations = {
            tp: invoke_batch(self._on, tp, batch.values, acks=acks, idempotent=batch.sequence is not None, probe=True)
            for tp, batch in batches.items()
            if tp in self._view.own and batch.outcome != OK
        }
        results = dict.fromkeys(
            tps, Sent(type="info", error=ErrorCode.NETWORK_EXCEPTION.name if acks else NO_ACKNOWLEDGEMENT)
        )
        try:
            if not acks:
                return await to.send(request, self._timeout_s)
            version = self._version(request)
            for topic in (await self._exchange(to, request, version, timeout_ms)).responses:
                for result in topic.partition_responses:
                    batch = batches[TopicPartition(topic.name, result.index)]
                    results[batch.partition] = self._outcome(to, batch, result, acks, version)
        finally:
            for tp, batch in batches.items():
                sent = results[tp]
                if sent.type == FAIL and batch.outcome is not None:  # an earlier attempt may have appended it
                    sent = replace(sent, type="info")
                self._batches.complete(batch, sent.type, sent.error)
                complete_batch(operations.get(tp, ()), sent)
                self.is_acknowledged |= sent.type == OK and tp in operations

    def _outcome(self, to: Connection, batch: Batch, result: PartitionProduceResponse, acks: int, version: int) -> Sent:
        known = self._view.partitions[batch.partition]
        code = result.error_code
        if not code:
            known.end = result.base_offset + len(batch.values)
            if result.log_append_time_ms >= 0:
                known.timestamps.append(result.log_append_time_ms)
            return Sent(type="ok", offset=result.base_offset, node=to.node, leader_epoch=-1)
        self._view.is_stale |= code in _MOVED and known.leader == to.node
        is_old = min(version, to.versions[ProduceRequest.API_KEY]) < FIRST_VERSION_WITH_STORAGE_ERROR
        is_rejected = proves_not_appended(code, ACKS_ALL if is_old else acks)
        return Sent(type="fail" if is_rejected else "info", error=ClientError(code, "").error)

    def _version[R: Response](self, request: Request[R]) -> int:
        api = APIS[request.API_KEY]
        return (
            self._draw.randint(api.min_version, api.max_version)
            if self._draw.random() < OLD_VERSION
            else api.max_version
        )

    async def _exchange[R: Response](
        self, to: Connection, request: Request[R], version: int | None, wait_ms: int = 0
    ) -> R:
        operation = self._on.invoke(PROBE, api=APIS[request.API_KEY].name, node=to.node)
        try:
            response = await to.request(request, self._timeout_s + wait_ms / 1000, max_version=version)
        except ClientError as error:
            operation.info(error.error)
            raise
        operation.ok()
        return response
