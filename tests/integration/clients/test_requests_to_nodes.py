"""Client requests for metadata, configs, elections and reassignments, and requests with random field values."""

import contextlib
import json
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.generate.schema import SCHEMAS
from pytest_kcontroller.wire.messages import (
    APIS,
    AlterableConfig,
    AlterConfigsResource,
    AlterPartitionReassignmentsRequest,
    ApiKey,
    ApiVersionsRequest,
    DescribeClusterRequest,
    DescribeConfigsRequest,
    DescribeConfigsResource,
    ElectLeadersRequest,
    ElectLeadersTopic,
    IncrementalAlterConfigsRequest,
    ListPartitionReassignmentsRequest,
    MetadataRequest,
    MetadataRequestTopic,
    ReassignablePartition,
    ReassignableTopic,
)
from tests.tools.client_world import ClientWorld, run_script
from tests.tools.wire_messages import inline_structs, random_message

UNCLEAN = "unclean.leader.election.enable"
RATE = "leader.replication.throttled.rate"
TOPIC, BROKER = 2, 4
INTER_BROKER_APIS = (ApiKey.LEADER_AND_ISR, ApiKey.UPDATE_METADATA, ApiKey.STOP_REPLICA, ApiKey.CONTROLLED_SHUTDOWN)
"""Inter-broker APIs, which are not fuzzed: nodes trust any such request with a valid epoch."""


def test_metadata_reflects_the_cache(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", assignment={0: (2, 1), 1: (1, 2)})
        await world.converge()
        everything = await world.send(MetadataRequest(topics=None))
        assert [broker.node_id for broker in everything.brokers] == [0, 1, 2]
        assert everything.controller_id == await world.controller()
        assert everything.cluster_id == json.loads(await world.data("/cluster/id") or b"")["id"]
        (topic,) = everything.topics
        assert [(p.leader_id, p.replica_nodes, p.isr_nodes) for p in topic.partitions] == [
            (2, (2, 1), (2, 1)),
            (1, (1, 2), (1, 2)),
        ]
        assert (await world.send(MetadataRequest(topics=[]), version=1)).topics == []
        assert [each.name for each in (await world.send(MetadataRequest(topics=[]), version=0)).topics] == ["t"]
        errors = []
        for name, topic_id in [("no-such", bytes(16)), ("a/b", bytes(16)), (None, b"x" * 16), (None, bytes(16))]:
            reply = await world.send(MetadataRequest(topics=[MetadataRequestTopic(name=name, topic_id=topic_id)]))
            errors += [each.error_code for each in reply.topics]
        assert errors == [
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            ErrorCode.UNKNOWN_TOPIC_ID,
            ErrorCode.INVALID_TOPIC_EXCEPTION,
        ]
        assert not await world.exists("/brokers/topics/no-such"), "topics are not auto-created"
        for version in range(1, APIS[ApiKey.METADATA].max_version + 1):
            reported = await world.send(MetadataRequest(topics=None), version=version)
            assert [len(each.partitions) for each in reported.topics] == [2]

    run_script(tmp_path, script)


def test_metadata_reports_leaderless_partition(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", assignment={0: (0,), 1: (1,), 2: (2,)})
        await world.cluster.create_topic("both", assignment={0: (0, 1, 2)})
        await world.converge()
        dead = await world.other()
        await world.cluster.kill(dead)
        await world.converge()
        topics = {each.name: each for each in (await world.send(MetadataRequest(topics=None))).topics}
        assert [(p.error_code, p.leader_id) for p in topics["t"].partitions] == [
            (ErrorCode.LEADER_NOT_AVAILABLE, -1) if n == dead else (0, n) for n in range(3)
        ]
        (oldest,) = (
            each for each in (await world.send(MetadataRequest(topics=[]), version=0)).topics if each.name == "both"
        )
        assert oldest.partitions[0].error_code == ErrorCode.REPLICA_NOT_AVAILABLE
        assert dead not in oldest.partitions[0].replica_nodes
        cluster = await world.send(DescribeClusterRequest(include_cluster_authorized_operations=False))
        assert [broker.broker_id for broker in cluster.brokers] == [n for n in range(3) if n != dead]
        no_brokers = await world.send(
            DescribeClusterRequest(include_cluster_authorized_operations=False, endpoint_type=2)
        )
        assert no_brokers.error_code == ErrorCode.MISMATCHED_ENDPOINT_TYPE

    run_script(tmp_path, script)


async def alter(
    world: ClientWorld, kind: int, name: str, *operations: tuple[str, int, str | None], **more: Any
) -> ErrorCode:
    configs = [AlterableConfig(name=key, config_operation=what, value=value) for key, what, value in operations]
    resource = AlterConfigsResource(resource_type=kind, resource_name=name, configs=configs)
    request = IncrementalAlterConfigsRequest(resources=[resource], validate_only=more.get("validate_only", False))
    return ErrorCode((await world.send(request, node=more.get("node"))).responses[0].error_code)


async def describe(world: ClientWorld, kind: int, name: str, *, node: int = 0) -> Any:
    requested = DescribeConfigsResource(resource_type=kind, resource_name=name, configuration_keys=None)
    request = DescribeConfigsRequest(resources=[requested], include_synonyms=True, include_documentation=True)
    return (await world.send(request, node=node)).results[0]


def values(result: Any) -> dict[str, tuple[str, int]]:
    assert result.error_code == 0, result.error_message
    return {each.name: (each.value, each.config_source) for each in result.configs}


def test_configs_are_altered_and_described_with_their_source(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", partitions=1, replication_factor=3)
        await world.converge()
        assert values(await describe(world, TOPIC, "t"))[UNCLEAN] == ("false", 5)
        assert await alter(world, TOPIC, "t", (UNCLEAN, 0, "true"), validate_only=True) == ErrorCode.NONE
        assert values(await describe(world, TOPIC, "t"))[UNCLEAN] == ("false", 5)
        assert await alter(world, BROKER, "", (UNCLEAN, 0, "true")) == ErrorCode.NONE
        assert values(await describe(world, TOPIC, "t"))[UNCLEAN] == ("true", 3)
        assert await alter(world, BROKER, "0", (UNCLEAN, 0, "false"), node=0) == ErrorCode.NONE
        assert await alter(world, TOPIC, "t", (UNCLEAN, 0, "true"), node=1) == ErrorCode.NONE
        (only,) = (each for each in (await describe(world, TOPIC, "t")).configs if each.name == UNCLEAN)
        assert [(s.value, s.source) for s in only.synonyms] == [("true", 1), ("false", 2), ("true", 3), ("false", 5)]
        assert only.documentation and (only.read_only, only.config_type) == (False, 1)
        changes = await world.children("/config/changes")
        reported = [json.loads(await world.data(f"/config/changes/{name}") or b"") for name in sorted(changes)]
        assert [each["entity_path"] for each in reported] == ["brokers/<default>", "brokers/0", "topics/t"]
        assert await alter(world, TOPIC, "t", (UNCLEAN, 1, None), ("retention.ms", 1, None)) == ErrorCode.NONE
        assert values(await describe(world, TOPIC, "t"))[UNCLEAN] == ("false", 2)
        broker = values(await describe(world, BROKER, "0"))
        assert broker["num.partitions"] == ("2", 4)
        assert values(await describe(world, BROKER, "")) == {UNCLEAN: ("true", 3)}

    run_script(tmp_path, script, config={"num.partitions": 2})


def test_configs_without_an_effect_are_stored_and_inherited(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", partitions=1, replication_factor=3)
        await world.converge()
        assert RATE not in values(await describe(world, BROKER, "0"))
        changes = (RATE, 0, "1000"), ("log.retention.ms", 0, "5")
        assert await alter(world, BROKER, "0", *changes, node=0) == ErrorCode.NONE
        assert values(await describe(world, BROKER, "0"))[RATE] == ("1000", 2)
        assert await alter(world, TOPIC, "t", ("max.compaction.lag.ms", 0, "5")) == ErrorCode.NONE
        assert await alter(world, TOPIC, "t", ("min.compaction.lag.ms", 0, "6")) == ErrorCode.INVALID_CONFIG
        described = await describe(world, TOPIC, "t")
        assert values(described)["max.compaction.lag.ms"] == ("5", 1)
        assert values(described)["retention.ms"] == ("5", 2)
        assert values(await describe(world, TOPIC, "t", node=1))["retention.ms"] == ("604800000", 5)
        (size,) = (each for each in described.configs if each.name == "max.message.bytes")
        assert [(each.name, each.value, each.source) for each in size.synonyms] == [
            ("message.max.bytes", "100", 4),
            ("message.max.bytes", "1048588", 5),
        ]

    run_script(tmp_path, script, config={"message.max.bytes": 100})


def test_list_configs_are_appended_to_and_subtracted_from(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", partitions=1, replication_factor=3)
        await world.converge()
        for name, operation, value, expected in (
            ("cleanup.policy", 2, "compact,delete", "delete,compact"),
            ("cleanup.policy", 3, "delete", "compact"),
            ("leader.replication.throttled.replicas", 2, "0:1,0:2", "0:1,0:2"),
            ("leader.replication.throttled.replicas", 3, "0:2,0:1,5:5", ""),
        ):
            assert await alter(world, TOPIC, "t", (name, operation, value)) == ErrorCode.NONE
            assert values(await describe(world, TOPIC, "t"))[name] == (expected, 1)

    run_script(tmp_path, script)


def test_rejects_invalid_configs(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", partitions=1, replication_factor=3)
        await world.converge()
        for requested, error in (
            ((TOPIC, "u", (UNCLEAN, 0, "true")), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
            ((TOPIC, "a/b", (UNCLEAN, 0, "true")), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
            ((TOPIC, "t", (UNCLEAN, 0, "yes")), ErrorCode.INVALID_CONFIG),
            ((TOPIC, "t", ("no.such", 0, "1")), ErrorCode.INVALID_CONFIG),
            ((TOPIC, "t", (UNCLEAN, 0, None)), ErrorCode.INVALID_REQUEST),
            ((TOPIC, "t", (UNCLEAN, 2, "true")), ErrorCode.INVALID_CONFIG),
            ((TOPIC, "t", (UNCLEAN, 4, "true")), ErrorCode.INVALID_REQUEST),
            ((TOPIC, "t", ("cleanup.policy", 2, None)), ErrorCode.INVALID_REQUEST),
            ((TOPIC, "t", ("cleanup.policy", 2, "keep")), ErrorCode.INVALID_CONFIG),
            ((TOPIC, "t", ("remote.storage.enable", 0, "true")), ErrorCode.INVALID_CONFIG),
            ((BROKER, "", ("retention.ms", 0, "1")), ErrorCode.INVALID_CONFIG),
            ((BROKER, "", (RATE, 0, "-1")), ErrorCode.INVALID_REQUEST),
            ((BROKER, "", (RATE, 2, "1")), ErrorCode.INVALID_CONFIG),
            ((TOPIC, "t", (UNCLEAN, 0, "true"), (UNCLEAN, 1, None)), ErrorCode.INVALID_REQUEST),
            ((BROKER, "9", (UNCLEAN, 0, "true")), ErrorCode.INVALID_REQUEST),
            ((BROKER, "../x", (UNCLEAN, 0, "true")), ErrorCode.INVALID_REQUEST),
            ((BROKER, "", ("num.partitions", 0, "3")), ErrorCode.INVALID_REQUEST),
            ((8, "0", (UNCLEAN, 0, "true")), ErrorCode.INVALID_REQUEST),
        ):
            assert (requested, await alter(world, *requested)) == (requested, error)  # type: ignore[arg-type]
        assert await world.children("/config/changes") == []
        for kind, name, error in (
            (TOPIC, "u", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
            (BROKER, "1", ErrorCode.INVALID_REQUEST),
            (BROKER, "x", ErrorCode.INVALID_REQUEST),
            (9, "", ErrorCode.INVALID_REQUEST),
        ):
            assert (await describe(world, kind, name)).error_code == error

    run_script(tmp_path, script)


def test_elections_and_reassignments_by_request(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", assignment={0: (0, 1), 1: (1, 2)})
        await world.converge()
        preferred = ElectLeadersRequest(
            election_type=0, topic_partitions=[ElectLeadersTopic(topic="t", partitions=(0, 7))]
        )
        reply = await world.send(preferred)
        assert [
            (each.partition_id, each.error_code) for each in reply.replica_election_results[0].partition_result
        ] == [
            (0, ErrorCode.ELECTION_NOT_NEEDED),
            (7, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        ]
        assert (
            await world.send(ElectLeadersRequest(election_type=0, topic_partitions=None))
        ).replica_election_results == []
        assert (await world.send(ElectLeadersRequest(election_type=5, topic_partitions=None))).error_code == 42
        elsewhere = await world.send(preferred, node=await world.other(), version=0)
        assert [each.error_code for each in elsewhere.replica_election_results[0].partition_result] == [41, 41]
        moved = [
            ReassignablePartition(partition_index=0, replicas=(2, 1)),
            ReassignablePartition(partition_index=9, replicas=(1,)),
        ]
        request = AlterPartitionReassignmentsRequest(topics=[ReassignableTopic(name="t", partitions=moved)])
        other = await world.other()
        assert (await world.send(request, node=other)).error_code == ErrorCode.NOT_CONTROLLER
        begun = await world.send(request)
        assert [each.error_code for each in begun.responses[0].partitions] == [0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
        await world.converge()
        znode = json.loads(await world.data("/brokers/topics/t") or b"")
        assert (znode["partitions"]["0"], znode["adding_replicas"]) == ([2, 1], {})
        ongoing = await world.send(ListPartitionReassignmentsRequest())
        assert (ongoing.error_code, ongoing.topics) == (0, [])
        assert (
            await world.send(ListPartitionReassignmentsRequest(), node=other)
        ).error_code == ErrorCode.NOT_CONTROLLER

    run_script(tmp_path, script)


def answered_soon(request: Any) -> Any:
    """Limits how long a random request may wait, and replaces acks=0, which has no response."""
    for name in ("timeout_ms", "max_wait_ms"):
        if hasattr(request, name):
            setattr(request, name, min(getattr(request, name), 10))
    if hasattr(request, "acks"):
        request.acks = request.acks or 1
    return request


def test_serves_every_advertised_api_version(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        reply = await world.send(ApiVersionsRequest(client_software_name="t", client_software_version="1"))
        advertised = {each.api_key: range(each.min_version, each.max_version + 1) for each in reply.api_keys}
        only_sent = {ApiKey.OFFSET_FETCH, ApiKey.LIST_GROUPS}
        assert set(advertised) == set(APIS) - only_sent, "nodes serve every other API that has a schema"
        draw = NamedRng(1).stream("requests")
        for key, versions in advertised.items():
            content = inline_structs(json.loads((SCHEMAS / f"{APIS[key].request.__name__}.json").read_text()))
            for version in versions:
                request = answered_soon(random_message(APIS[key].request, content, draw, version))
                for topic in request.topics if key == ApiKey.LIST_OFFSETS else ():
                    for entry in topic.partitions:  # a lower timestamp is a query of a later version
                        entry.timestamp = max(entry.timestamp, -2)
                response = await world.send(request, version=version)
                assert f"error_code={int(ErrorCode.UNSUPPORTED_VERSION)}" not in repr(response)

    run_script(tmp_path, script)


@pytest.mark.parametrize("seed", range(3))
def test_random_and_corrupt_requests_do_no_harm(tmp_path: Path, seed: int) -> None:
    """Each request gets a response or a closed connection, and all nodes and existing topics stay healthy."""
    draw = NamedRng(seed).stream("garbage")
    contents = {
        key: inline_structs(json.loads((SCHEMAS / f"{api.request.__name__}.json").read_text()))
        for key, api in APIS.items()
    }
    clients = [key for key in contents if key not in (*INTER_BROKER_APIS, ApiKey.OFFSET_FETCH, ApiKey.LIST_GROUPS)]

    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("healthy", partitions=2, replication_factor=3)
        await world.converge()
        for _ in range(150):
            key = draw.choice(clients)
            version = draw.randint(APIS[key].min_version, APIS[key].max_version)
            request = answered_soon(random_message(APIS[key].request, contents[key], draw, version))
            await world.send(request, node=draw.randrange(3), version=version)
        for _ in range(50):
            await send_damaged(world, draw)
        assert world.cluster.running == (0, 1, 2)
        await world.converge()
        (topic,) = (each for each in (await world.send(MetadataRequest(topics=None))).topics if each.name == "healthy")
        assert [each.error_code for each in topic.partitions] == [0, 0]

    async def send_damaged(world: ClientWorld, draw: Any) -> None:
        transport, address = world.cluster.route("0", str(draw.choice((1, 2))))
        stream = await transport.connect(address)
        length = draw.choice((0, 1, 7, 8, 20, 60))
        payload = bytes((0, draw.choice(clients), 0, draw.randrange(5))) + draw.randbytes(max(0, length - 4))
        stream.write(length.to_bytes(4, "big") + payload[:length])
        with contextlib.suppress(ConnectionClosedError):
            await stream.read_exactly(4)
        stream.close()

    world = run_script(tmp_path, script, seed=seed)
    rejections = [event["why"] for event in world.events if event["kind"] == "node.refused-request"]
    assert any("sent a malformed" in why for why in rejections)
