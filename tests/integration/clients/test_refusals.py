"""What built-in nodes cannot serve is named in the history, in a failed test's output and in a run's notes."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.broker.refusals import MAX_REASONS
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE, CONTROL_PLANE, ZOOKEEPER
from pytest_kcontroller.cluster.records import Client, ClientError, read_log
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.fixtures.cluster.kcluster import KCluster
from pytest_kcontroller.fixtures.cluster.lifecycle import open_cluster
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.wire import compression
from pytest_kcontroller.wire import messages as m
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode as E
from pytest_kcontroller.wire.headers import framed_request
from tests.tools.batches import batch, record
from tests.tools.client_world import ClientWorld, run_script

pytestmark = pytest.mark.simulated

AUTO_CREATE = {"auto.create.topics.enable": True}
MARKER = '@pytest.mark.kcontroller(backend="kafka")'


def metadata(*names: str, allow: bool = True) -> m.MetadataRequest:
    topics = [m.MetadataRequestTopic(name=name) for name in names]
    return m.MetadataRequest(topics=topics, allow_auto_topic_creation=allow)


def produce(records: bytes) -> m.ProduceRequest:
    data = [m.TopicProduceData(name="t", partition_data=[m.PartitionProduceData(index=0, records=records)])]
    return m.ProduceRequest(acks=-1, timeout_ms=5000, topic_data=data)


def reasons(directory: Path, script: Any, **settings: Any) -> list[str]:
    events = run_script(directory, script, **settings).events
    return [event["why"] for event in events if event["kind"] == "node.refused-request"]


def test_missing_topic_is_recorded_once_if_kafka_would_create_it(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        for request in (metadata("orders"), metadata("orders"), metadata("only-asked", allow=False)):
            assert (await world.send(request)).topics[0].error_code == E.UNKNOWN_TOPIC_OR_PARTITION
        assert await world.children("/brokers/topics") == []

    (why,) = reasons(tmp_path, script)
    assert "kcluster.create_topic('orders')" in why and "auto.create.topics.enable" in why


def test_topic_that_a_broker_has_not_learned_of_is_not_missing(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        controller, other = await world.controller(), await world.other()
        await world.cluster.cut(str(controller), str(other), CONTROL_PLANE)
        await world.cluster.create_topic("t", assignment={0: (controller,)})
        client = RequestClient(*world.cluster.route(CLIENT, str(other), CLIENT_PLANE))
        assert (await client.request(metadata("t"))).topics[0].error_code == E.UNKNOWN_TOPIC_OR_PARTITION
        client.close()

    assert reasons(tmp_path, script) == []


@pytest.mark.parametrize("config", [{}, AUTO_CREATE])
def test_own_client_neither_creates_nor_records(tmp_path: Path, config: dict[str, bool]) -> None:
    async def script(world: ClientWorld) -> None:
        with pytest.raises(ClientError, match="UNKNOWN_TOPIC_OR_PARTITION"):
            await Client(world.cluster).partitions("orders", timeout_s=1)
        assert await world.children("/brokers/topics") == []

    assert reasons(tmp_path, script, config=config) == []


def test_number_of_reasons_is_bounded(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.send(metadata(*(f"t{n}" for n in range(MAX_REASONS + 5))))

    *named, last = reasons(tmp_path, script)
    assert len(named) == MAX_REASONS and "omits new ones" in last


@pytest.fixture
def creating(tmp_path: Path) -> Iterator[KCluster]:
    settings = ClusterSettings(nodes=3, config={**AUTO_CREATE, "default.replication.factor": 3})
    with open_cluster(KCluster, backends.backend("sim"), settings, tmp_path / "run") as kcluster:
        yield kcluster


def test_concurrent_requests_create_one_topic(creating: KCluster) -> None:
    kcluster = creating
    cluster = kcluster.backend.run.cluster

    async def ask(node: int) -> int:
        client = RequestClient(*cluster.route(CLIENT, str(node), CLIENT_PLANE))
        try:
            return (await client.request(metadata("orders"))).topics[0].error_code
        finally:
            client.close()

    async def ask_all() -> list[int]:
        return await asyncio.gather(*map(ask, (0, 1, 2, 0, 1, 2)))

    kcluster.wait_until_converged()
    for _ in range(2):
        assert set(kcluster.backend.driver.call(ask_all())) <= {E.LEADER_NOT_AVAILABLE, E.UNKNOWN_TOPIC_OR_PARTITION}
        kcluster.wait_until_converged()
        (partition,) = kcluster.describe()["partitions"]
        assert len(partition["isr"]) == 3
        assert [each.offset for each in kcluster.produce("orders", ["a"])] == [0]
        kcluster.check()
        kcluster.delete_topic("orders")
        kcluster.wait_until_converged()


def test_failed_creation_is_recorded(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        for _ in range(2):
            codes = [each.error_code for each in (await world.send(metadata("t", "__consumer_offsets"))).topics]
            assert codes == [E.INVALID_REPLICATION_FACTOR, E.UNKNOWN_TOPIC_OR_PARTITION]

    internal, too_few = reasons(tmp_path, script, config={**AUTO_CREATE, "default.replication.factor": 4})
    assert MARKER in internal and "'t' automatically: INVALID_REPLICATION_FACTOR" in too_few


@pytest.mark.parametrize("config", [{}, AUTO_CREATE])
def test_metadata_is_served_without_zookeeper(tmp_path: Path, config: dict[str, bool]) -> None:
    async def script(world: ClientWorld) -> None:
        node = await world.other()
        await world.cluster.cut(str(node), ZOOKEEPER, "zk")
        for _ in range(2):
            response = await world.send(metadata("t"), node=node)
            assert response.brokers and response.topics[0].error_code == E.UNKNOWN_TOPIC_OR_PARTITION

    assert len(reasons(tmp_path, script, config=config)) == (0 if config else 1)


def test_unsupported_requests_are_recorded_once(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        transport, address = world.cluster.route(CLIENT, "0", CLIENT_PLANE)
        for key, version, is_answered in [
            (m.ApiKey.FETCH, 17, True),
            (21, 0, False),
            (m.ApiKey.API_VERSIONS, 99, True),
        ] * 2:
            stream = await transport.connect(address)
            stream.write(framed_request(key, version, 1, b"app", b""))
            if is_answered:
                await stream.read_exactly(4)
            else:
                with pytest.raises(ConnectionClosedError):
                    await stream.read_exactly(4)
            stream.close()
        await world.cluster.create_topic("t", assignment={0: (0,)})
        await world.converge()
        for _ in range(2):
            await world.send(produce(batch([record(0)], flags=0x10, producer=1)), node=0)
            await world.send(produce(batch([record(0)], base_offset=1)), node=0)  # Kafka rejects this too
            await world.send(produce(batch([record(0), record(0)])), node=0)

    version, api, transaction, deltas = found = reasons(tmp_path, script)
    assert "client 'app' sent Fetch version 17, but only versions 4 to 12" in version
    assert "sent DeleteRecords version 0" in api and "transactional" in transaction and "offset deltas" in deltas
    assert all(MARKER in why for why in found)


@pytest.mark.parametrize("max_ms", [15, -1])
def test_without_the_codecs_a_batch_is_stored_but_not_searched(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, max_ms: int
) -> None:
    monkeypatch.setattr(compression, "_load_cramjam", lambda: None)

    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", assignment={0: (0,)})
        await world.converge()
        sent = batch([record(0), record(1, 5)], codec="lz4", base_ms=10, max_ms=max_ms)
        assert (await world.send(produce(sent), node=0)).responses[0].partition_responses[0].error_code == E.NONE
        for timestamp, code in ((12, E.UNSUPPORTED_COMPRESSION_TYPE), (-3, E.UNSUPPORTED_COMPRESSION_TYPE), (-1, 0)):
            entry = m.ListOffsetsPartition(partition_index=0, timestamp=timestamp)
            request = m.ListOffsetsRequest(replica_id=-1, topics=[m.ListOffsetsTopic(name="t", partitions=[entry])])
            assert (await world.send(request, node=0)).topics[0].partitions[0].error_code == code
        with pytest.raises(UsageError, match=r"lz4 needs the extra \[compression\]: pip install"):
            await anext(read_log(Client(world.cluster), TopicPartition("t", 0)))

    (why,) = reasons(tmp_path, script)
    assert "t-0" in why and "extra [compression]" in why


def test_failed_test_shows_the_reasons_first(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        from pytest_kcontroller.cluster.records import Client
        from pytest_kcontroller.wire.messages import FindCoordinatorRequest, MetadataRequest, MetadataRequestTopic

        def test_application(kcluster):
            node = Client(kcluster.backend.run.cluster).connection(0)
            for request in (MetadataRequest(topics=[MetadataRequestTopic(name="orders")]), FindCoordinatorRequest(key="g")):
                kcluster.backend.driver.call(node.request(request, 5))
            kcluster.check()
            print("checked")
            assert False
        """
    )
    pytester.runpytest("--kc-backend=sim", "-p", "no:asyncio").stdout.fnmatch_lines(
        [
            "*- kcluster: requests that the nodes rejected (run times) -*",
            f"rejected request at * s: *(group 'g')*{MARKER}*",
            "rejected request at * s: the topic 'orders' does not exist: *",
            "*- Captured stdout call -*",
            "checked",
        ]
    )


@pytest.mark.parametrize(
    ("message", "config", "needs_kafka"),
    [
        (m.FindCoordinatorRequest(key="billing"), {}, True),
        (metadata("__consumer_offsets"), {}, True),
        (metadata("orders"), {}, True),
        (metadata("orders"), {"auto.create.topics.enable": False}, False),
    ],
    ids=["group", "internal topic", "default of auto-creation", "auto-creation is disabled"],
)
def test_a_rejection_records_whether_kafka_would_serve_it(tmp_path, message, config, needs_kafka):
    async def script(world: ClientWorld) -> None:
        await world.send(message)

    events = run_script(tmp_path, script, config=config).events
    assert [event["needs_kafka"] for event in events if event["kind"] == "node.refused-request"] == [needs_kafka]


def test_a_client_that_assigns_its_partitions_is_told_what_else_it_needs(tmp_path):
    """librdkafka looks for a coordinator even after `assign()`."""

    async def script(world: ClientWorld) -> None:
        await world.send(m.FindCoordinatorRequest(key="billing"))

    (why,) = (event["why"] for event in run_script(tmp_path, script).events if event["kind"] == "node.refused-request")
    assert why.endswith("can ignore this error, if it disables commits and gives each partition a start offset")


def test_a_rejection_records_whether_it_was_of_a_group(tmp_path):
    async def script(world: ClientWorld) -> None:
        await world.send(m.FindCoordinatorRequest(key="billing"))
        await world.send(m.FindCoordinatorRequest(key="billing", key_type=1))

    events = run_script(tmp_path, script).events
    assert [event["of_group"] for event in events if event["kind"] == "node.refused-request"] == [True, False]
