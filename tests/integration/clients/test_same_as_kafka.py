"""The same requests get the same responses from a built-in node and from a broker of Kafka 3.9.1."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.real import SocketTransport
from pytest_kcontroller.wire import messages as m
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode as E
from pytest_kcontroller.wire.records import decode_records, read_header, split_batches
from tests.tools.batches import CODECS, batch, record, sized, zigzag
from tests.tools.client_world import ClientWorld, run_script
from tests.tools.waiting import wait_until_async

CONFIG = {"auto.create.topics.enable": True, "num.partitions": 2}
START = 1_600_000_000_000
EARLIEST, LATEST, MAX_TIMESTAMP = -2, -1, -3
TOPIC, BROKER = 2, 4


class Broker:
    """The controller, which leads partition 0 of every topic that `create` creates."""

    def __init__(self, send: Callable[..., Awaitable[Any]], node: int) -> None:
        self.send, self._node = send, node

    async def create(self, topic: str, config: dict[str, str] | None = None) -> None:
        wanted = m.CreatableTopic(
            name=topic,
            num_partitions=-1,
            replication_factor=-1,
            assignments=[m.CreatableReplicaAssignment(partition_index=0, broker_ids=(self._node,))],
            configs=[m.CreatableTopicConfig(name=name, value=value) for name, value in (config or {}).items()],
        )
        assert (await self.send(m.CreateTopicsRequest(topics=[wanted], timeout_ms=50_000))).topics[0].error_code == 0

    async def metadata(self, *names: str, version: int = 12, **fields: bool) -> Any:
        request = m.MetadataRequest(topics=[m.MetadataRequestTopic(name=name) for name in names], **fields)
        return await self.send(request, version=version)

    async def produce(self, topic: str, records: bytes, version: int = 9) -> Any:
        data = [m.TopicProduceData(name=topic, partition_data=[m.PartitionProduceData(index=0, records=records)])]
        response = await self.send(m.ProduceRequest(acks=-1, timeout_ms=50_000, topic_data=data), version=version)
        return response.responses[0].partition_responses[0]

    async def fetch(self, topic: str, offset: int = 0, last_epoch: int = -1) -> Any:
        entry = m.FetchPartition(
            partition=0, fetch_offset=offset, last_fetched_epoch=last_epoch, partition_max_bytes=2**20
        )
        request = m.FetchRequest(max_wait_ms=0, min_bytes=1, topics=[m.FetchTopic(topic=topic, partitions=[entry])])
        return (await self.send(request)).responses[0].partitions[0]

    async def look_up(self, topic: str, *timestamps: int, version: int = 7) -> tuple[int, int, int, int]:
        entries = [m.ListOffsetsPartition(partition_index=0, timestamp=each) for each in timestamps]
        request = m.ListOffsetsRequest(replica_id=-1, topics=[m.ListOffsetsTopic(name=topic, partitions=entries)])
        found = (await self.send(request, version=version)).topics[0].partitions[0]
        return found.error_code, found.offset, found.timestamp, found.leader_epoch


async def topics_are_created_on_first_use(broker: Broker) -> None:
    async def codes(*names: str, **fields: Any) -> list[int]:
        return [topic.error_code for topic in (await broker.metadata(*names, **fields)).topics]

    for _ in range(2):
        assert await codes("new", allow_auto_topic_creation=False) == [E.UNKNOWN_TOPIC_OR_PARTITION]
    assert await codes("new", "new") == [E.LEADER_NOT_AVAILABLE]
    assert await codes("old_client", version=3) == [E.LEADER_NOT_AVAILABLE]
    assert await codes("a/b") == await codes("old.client") == [E.INVALID_TOPIC_EXCEPTION]

    async def exist() -> bool:
        return [len(topic.partitions) for topic in (await broker.metadata("new", "old_client")).topics] == [2, 2]

    await wait_until_async(exist, "both topics have their partitions")


async def offsets_are_found_by_time_in_every_codec(broker: Broker) -> None:
    records = [record(index, delta) for index, delta in enumerate((0, -500, 3000, 9000, 9000, 4000))]
    for codec in CODECS:
        await broker.create(codec)
        assert await broker.look_up(codec, EARLIEST) == (0, 0, -1, 0)
        assert await broker.look_up(codec, MAX_TIMESTAMP) == (0, -1, -1, -1)
        assert (await broker.produce(codec, batch(records, codec=codec, base_ms=START))).error_code == 0
        assert await broker.look_up(codec, START + 1) == (0, 2, START + 3000, 0)
        assert await broker.look_up(codec, START + 9001) == (0, -1, -1, -1)
        assert await broker.look_up(codec, MAX_TIMESTAMP) == (0, 3, START + 9000, 0)
        stored = (await broker.fetch(codec)).records
        assert (read_header(stored).max_timestamp, len(decode_records(stored))) == (START + 9000, 6)
    assert (await broker.look_up("none", MAX_TIMESTAMP, version=6))[0] == E.UNSUPPORTED_VERSION
    assert (await broker.look_up("none", -4))[0] == E.UNSUPPORTED_VERSION
    assert (await broker.look_up("none", LATEST, EARLIEST))[0] == E.INVALID_REQUEST


async def invalid_batches_are_rejected(broker: Broker) -> None:
    await broker.create("invalid")
    header = zigzag(2) + sized(b"name") + sized(b"x" * 20_000) + sized(b"") + sized(None)
    batches = {
        "valid": (batch([record(0, key=b"k" * 200, tail=header), record(1, 2**40)]), E.NONE),
        "base offset": (batch([record(0)], base_offset=5), E.INVALID_RECORD),
        "cut": (batch([record(0)[:-2]]), E.INVALID_RECORD),
        "extra bytes": (batch([record(0) + b"\0"]), E.INVALID_RECORD),
        "long record": (batch([record(0, tail=b"\0\0")]), E.INVALID_RECORD),
        "compressed long record": (batch([record(0, tail=b"\0\0")], codec="gzip"), E.INVALID_RECORD),
        "header count": (batch([record(0, tail=zigzag(-1))]), E.INVALID_RECORD),
        "header key": (batch([record(0, tail=zigzag(1) + sized(None) + sized(b""))]), E.INVALID_RECORD),
        "control": (batch([record(0)], flags=0x20), E.INVALID_RECORD),
        "append time": (batch([record(0)], flags=0x08), E.INVALID_TIMESTAMP),
    }
    found = {name: (await broker.produce("invalid", data)).error_code for name, (data, _) in batches.items()}
    assert found == {name: code for name, (_, code) in batches.items()}
    assert (await broker.produce("invalid", batch([record(0), record(0)], codec="gzip"))).error_code != E.NONE
    zstd = batch([record(0)], codec="zstd")
    assert (await broker.produce("invalid", zstd, version=6)).error_code == E.UNSUPPORTED_COMPRESSION_TYPE
    assert (await broker.produce("invalid", zstd, version=7)).base_offset == 2


async def topic_configs_apply_to_records(broker: Broker) -> None:
    async def outcome(topic: str, *records: bytes, base_ms: int = 0) -> tuple[int, list[int]]:
        result = await broker.produce(topic, batch(records, base_ms=base_ms))
        return result.error_code, [each.batch_index for each in result.record_errors]

    await broker.create("stamped", {"message.timestamp.type": "LogAppendTime"})
    idempotent = batch([record(0), record(1, 5)], codec="lz4", producer=7)
    now_ms = (await broker.produce("stamped", idempotent)).log_append_time_ms
    assert now_ms > START
    assert (await broker.produce("stamped", idempotent)).log_append_time_ms == now_ms
    ((_, stored),) = split_batches((await broker.fetch("stamped")).records)
    assert [each.timestamp_ms for each in decode_records(stored)] == [now_ms, now_ms]
    assert await broker.look_up("stamped", 3) == (0, 0, now_ms, 0)

    await broker.create("compacted", {"cleanup.policy": "delete,compact"})
    assert await outcome("compacted", record(0, key=b""), record(1)) == (E.INVALID_RECORD, [1])
    assert await outcome("compacted", record(0, key=b"")) == (E.NONE, [])

    hour = 3_600_000
    limits = {"message.timestamp.before.max.ms": str(hour), "message.timestamp.difference.max.ms": str(3 * hour)}
    await broker.create("timely", limits)
    records = [record(index, hours * hour) for index, hours in enumerate((0, -2, 2, 4))]
    assert await outcome("timely", *records, base_ms=now_ms) == (E.INVALID_TIMESTAMP, [1, 3])
    assert await outcome("timely", record(0), base_ms=-1) == (E.NONE, [])


async def fetch_reports_divergence(broker: Broker) -> None:
    await broker.create("diverging")
    assert (await broker.fetch("diverging", 1, 0)).diverging_epoch == m.DivergingEpoch(epoch=0, end_offset=0)
    await broker.produce("diverging", batch([record(0), record(1)]))
    assert (await broker.fetch("diverging", 3, 0)).diverging_epoch == m.DivergingEpoch(epoch=0, end_offset=2)
    assert (await broker.fetch("diverging", 2, 0)).diverging_epoch is None
    assert (await broker.fetch("diverging", 3)).error_code == E.OFFSET_OUT_OF_RANGE
    assert (await broker.fetch("diverging", 1, 5)).error_code == E.OFFSET_OUT_OF_RANGE


async def optional_fields_are_honoured(broker: Broker) -> None:
    await broker.create("fields")
    both = {"include_topic_authorized_operations": True, "include_cluster_authorized_operations": True}
    response = await broker.metadata("fields", version=10, **both)
    assert (response.cluster_authorized_operations, response.topics[0].topic_authorized_operations) == (8096, 3576)
    assert (await broker.metadata("fields")).topics[0].topic_authorized_operations == -(2**31)
    topics = [
        m.MetadataRequestTopic(name="other", topic_id=response.topics[0].topic_id),
        m.MetadataRequestTopic(name="x"),
    ]
    assert [each.name for each in (await broker.send(m.MetadataRequest(topics=topics))).topics] == ["fields"]
    assert (await broker.send(m.MetadataRequest(topics=topics), version=11)).topics[0].error_code == E.INVALID_REQUEST
    cluster = m.DescribeClusterRequest(include_cluster_authorized_operations=True)
    assert (await broker.send(cluster)).cluster_authorized_operations == 8096
    cluster.endpoint_type = 2
    assert (await broker.send(cluster)).error_code == E.MISMATCHED_ENDPOINT_TYPE
    half = m.InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=1, producer_id=4)
    assert (await broker.send(half)).error_code == E.INVALID_REQUEST
    software = m.ApiVersionsRequest(client_software_name="mine", client_software_version="1.0+local")
    assert (await broker.send(software)).error_code == E.INVALID_REQUEST
    resource = m.DescribeConfigsResource(resource_type=2, resource_name="a/b", configuration_keys=None)
    described = await broker.send(m.DescribeConfigsRequest(resources=[resource]))
    assert described.results[0].error_code == E.INVALID_TOPIC_EXCEPTION


async def alter_configs_replaces_the_whole_config(broker: Broker) -> None:
    def resource(kind: int, name: str, *pairs: tuple[str, str | None]) -> m.LegacyAlterConfigsResource:
        configs = [m.LegacyAlterableConfig(name=key, value=value) for key, value in pairs]
        return m.LegacyAlterConfigsResource(resource_type=kind, resource_name=name, configs=configs)

    async def alter(wanted: m.LegacyAlterConfigsResource, validate_only: bool = False) -> int:
        response = await broker.send(m.AlterConfigsRequest(resources=[wanted], validate_only=validate_only))
        return response.responses[0].error_code

    async def topic_config() -> dict[str, str]:
        wanted = m.DescribeConfigsResource(resource_type=TOPIC, resource_name="altered", configuration_keys=None)
        (result,) = (await broker.send(m.DescribeConfigsRequest(resources=[wanted]))).results
        return {each.name: each.value for each in result.configs if each.config_source == 1}

    await broker.create("altered", {"segment.ms": "70000"})
    retention = ("retention.ms", "60000")
    valid = resource(TOPIC, "altered", retention)
    cases = {
        "unknown topic": (resource(TOPIC, "missing", retention), E.UNKNOWN_TOPIC_OR_PARTITION),
        "unknown name": (resource(TOPIC, "altered", ("no.such", "1")), E.INVALID_CONFIG),
        "invalid value": (resource(TOPIC, "altered", ("retention.ms", "soon")), E.INVALID_CONFIG),
        "null": (resource(TOPIC, "altered", ("retention.ms", None)), E.INVALID_REQUEST),
        "repeated name": (resource(TOPIC, "altered", retention, retention), E.INVALID_REQUEST),
        "other broker": (resource(BROKER, "9"), E.INVALID_REQUEST),
        "static": (resource(BROKER, "", ("num.partitions", "3")), E.INVALID_REQUEST),
        "invalid broker value": (resource(BROKER, "", ("log.retention.ms", "soon")), E.INVALID_REQUEST),
        "logger": (resource(8, "0"), E.INVALID_REQUEST),
        "all brokers": (resource(BROKER, ""), E.NONE),
    }
    found = {name: await alter(each) for name, (each, _) in cases.items()}
    assert found == {name: code for name, (_, code) in cases.items()}
    assert await alter(valid, validate_only=True) == E.NONE
    assert await topic_config() == {"segment.ms": "70000"}
    assert await alter(valid) == E.NONE
    assert await topic_config() == dict([retention])
    assert await alter(resource(TOPIC, "altered")) == E.NONE
    assert await topic_config() == {}


SCENARIOS = (
    topics_are_created_on_first_use,
    offsets_are_found_by_time_in_every_codec,
    invalid_batches_are_rejected,
    topic_configs_apply_to_records,
    fetch_reports_divergence,
    optional_fields_are_honoured,
    alter_configs_replaces_the_whole_config,
)


@pytest.mark.simulated
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_built_in_node(tmp_path: Path, scenario: Callable[[Broker], Awaitable[None]]) -> None:
    async def script(world: ClientWorld) -> None:
        await scenario(Broker(world.send, await world.controller()))

    run_script(tmp_path, script, config=CONFIG)


@pytest.mark.exhaustive
def test_kafka(zookeeper: Any, kafka_release: Any) -> None:
    host, port = kafka_release("3.9.1").start_broker(zookeeper, config=CONFIG).bootstrap_server.rsplit(":", 1)

    async def main() -> None:
        client = RequestClient(SocketTransport(), Address(host, int(port)))

        async def send(request: Any, version: int | None = None) -> Any:
            return await client.request(request, version=version, timeout_us=round(scaled(60) * 1e6))

        async def has_controller() -> bool:
            return bool((await send(m.MetadataRequest(topics=[]))).controller_id == 0)

        try:
            await wait_until_async(has_controller, "the broker is the controller")
            for scenario in SCENARIOS:
                await scenario(Broker(send, 0))
        finally:
            client.close()

    asyncio.run(main())
