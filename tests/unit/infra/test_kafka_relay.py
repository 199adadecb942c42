"""The relay in front of a stand-in broker, with frames that no real client or broker would send."""

import asyncio
import gc
import json
import struct
from contextlib import asynccontextmanager, closing
from pathlib import Path
from random import Random  # noqa: TID251 - seeded

import pytest

from pytest_kcontroller.infra.kafka_relay.server import Server
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.request_faults import RequestRule, Treatment
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.codec import encode
from pytest_kcontroller.wire.headers import framed_request, framed_response
from pytest_kcontroller.wire.messages import client_apis as messages
from pytest_kcontroller.wire.records import build_batch

VECTORS = json.loads((Path(__file__).parents[2] / "data" / "wire_vectors.json").read_text())
APIS = {api.request.__name__: (key, api) for key, api in messages.CLIENT_APIS.items()}
REQUESTS = [vector for vector in VECTORS if vector["message"] in APIS]
RESPONSES = {(vector["message"], vector["version"]): bytes.fromhex(vector["bytes"]) for vector in VECTORS}


@asynccontextmanager
async def relayed(broker, events, *rules):
    """Yields a client's streams. A bug in the relay fails the block."""

    async def serve(reader, writer):
        with closing(writer):
            await broker(reader, writer)

    server = Server(events.append)
    for rule in rules:
        server.relay.rules.arm(rule)
    async with (
        within(scaled(20)),
        await asyncio.start_server(serve, "127.0.0.1", 0) as upstream,
        await server.listen(0, Address(*upstream.sockets[0].getsockname())) as listener,
    ):
        reader, writer = await asyncio.open_connection(*listener.sockets[0].getsockname())
        with closing(writer):
            yield reader, writer
    server.relay.traffic.flush()
    server.stopping.set()
    await server.run()


async def read_frame(reader):
    return await reader.readexactly(int.from_bytes(await reader.readexactly(4)))


def random_exchange(draw):
    """Returns a request and a response that Kafka's classes encoded."""
    vector = draw.choice(REQUESTS)
    key, api = APIS[vector["message"]]
    version = vector["version"]
    tagged = version >= api.flexible_from
    request = framed_request(key, version, 7, b"client", bytes.fromhex(vector["bytes"]), tagged=tagged)
    return request, framed_response(7, RESPONSES[api.response.__name__, version], tagged=tagged)


def damaged(frame, draw):
    data = bytearray(frame)
    match draw.choice(["intact", "bytes", "bytes", "short body", "cut", "length"]):
        case "bytes":
            for _ in range(draw.randint(1, 4)):
                data[draw.randrange(4, len(data))] = draw.choice([0, 1, 127, 128, 255, draw.randrange(256)])
        case "short body":
            body = data[4 : draw.randint(4, len(data))]
            data[:] = len(body).to_bytes(4) + body
        case "cut":
            del data[draw.randrange(len(data)) :]
        case "length":
            data[draw.randrange(4)] = draw.randrange(256)
    return bytes(data)


async def pass_through(request, response):
    """Returns what the broker and the client received. Both close their sides after they have written."""
    at_broker = asyncio.get_running_loop().create_future()

    async def broker(reader, writer):
        received = await reader.readexactly(len(request))
        writer.write(response)
        at_broker.set_result(received)

    async with relayed(broker, []) as (reader, writer):
        writer.write(request)
        writer.write_eof()
        return await at_broker, await reader.read()


def is_one_frame_or_less(data):
    """The relay waits for the response to a frame before it reads on, as a broker does."""
    return int.from_bytes(data[:4]) >= len(data) - 4


@pytest.mark.parametrize("seed", range(4))
def test_cut_and_corrupted_frames_pass_unchanged(seed):
    async def main():
        draw = Random(seed)
        for _ in range(100):
            request, response = (damaged(frame, draw) for frame in random_exchange(draw))
            if is_one_frame_or_less(request):
                assert await pass_through(request, response) == (request, response)

    asyncio.run(main())


def test_another_protocol_passes_unchanged():
    request = b"GET / HTTP/1.1\r\n\r\n"
    response = b"HTTP/1.1 400 Bad Request\r\n\r\n"
    assert asyncio.run(pass_through(request, response)) == (request, response)


def future_produce(number, acks, size=0):
    return framed_request(0, 99, number, b"", b"\0" + struct.pack(">h", acks) + bytes(size))


def test_an_unknown_version_of_produce_passes_under_back_pressure():
    events = []

    async def broker(reader, writer):
        await read_frame(reader)
        for _ in range(8):
            frame = await read_frame(reader)
            gc.collect()  # the relay has stopped reading from the client by now
            writer.write((4).to_bytes(4) + frame[4:8])

    async def main():
        async with relayed(broker, events) as (reader, writer):
            writer.write(future_produce(0, acks=0))
            writer.writelines(future_produce(number, acks=-1, size=1_000_000) for number in range(1, 9))
            return [int.from_bytes(await read_frame(reader)) for _ in range(8)]

    assert asyncio.run(main()) == list(range(1, 9))
    assert [event.requests for event in events] == [{"Produce v99": 9}]


def produce(number, topic, value):
    data = messages.PartitionProduceData(index=0, records=build_batch([value], keys=[b"private key"]))
    topics = [messages.TopicProduceData(name=topic, partition_data=[data])]
    request = messages.ProduceRequest(acks=0, timeout_ms=0, topic_data=topics)
    return framed_request(0, 9, number, b"shop", encode(request, 9))


def test_the_log_grows_with_the_partitions_and_has_no_contents():
    events = []
    frames = b"".join(produce(number, "orders", b"private value") for number in range(500))

    async def broker(reader, _):
        assert await reader.read() == frames

    async def main():
        async with relayed(broker, events) as (reader, writer):
            writer.write(frames)
            writer.write_eof()
            await reader.read()

    asyncio.run(main())
    requests, produced = events
    assert (requests.requests, produced.sent, produced.acks) == ({"Produce": 500}, {"orders-0": 500}, 0)
    assert "private" not in repr(events)


def test_an_error_closes_the_connection_of_a_producer_that_awaits_no_response():
    rule = RequestRule(fault="f", request="Produce", treatment=Treatment.REFUSE, error="INVALID_RECORD", count=1)
    events = []
    received = []

    async def broker(reader, _):
        received.append(await reader.read())

    async def main():
        async with relayed(broker, events, rule) as (reader, writer):
            writer.write(produce(0, "orders", b"refused"))
            return await reader.read()

    assert asyncio.run(main()) == b""
    assert not any(received)
    assert (events[0].error, events[0].partitions) == ("INVALID_RECORD", ["orders-0"])


def fetch(number, offsets):
    entries = [
        messages.FetchPartition(partition=partition, fetch_offset=offset, partition_max_bytes=1)
        for partition, offset in offsets.items()
    ]
    topics = [messages.FetchTopic(topic="orders", partitions=entries)]
    request = messages.FetchRequest(max_wait_ms=0, min_bytes=0, topics=topics)
    return framed_request(1, 12, number, b"billing", encode(request, 12))


def exchange_all(requests, response):
    """Returns the relay's events, once each request has got the response."""
    events = []

    async def broker(reader, writer):
        for _ in requests:
            await read_frame(reader)
            writer.write(response)

    async def main():
        async with relayed(broker, events) as (reader, writer):
            for request in requests:
                writer.write(request)
                await read_frame(reader)

    asyncio.run(main())
    return events


def test_only_the_first_fetch_of_each_partition_begins_a_read():
    requests = [fetch(0, {0: 5}), fetch(1, {0: 8}), fetch(2, {0: 9, 1: 2})]
    events = exchange_all(requests, framed_response(0, b""))
    began = [(event.client_id, event.offsets) for event in events if event.kind == "traffic.fetch-began"]
    assert began == [("billing", {"orders-0": 5}), ("billing", {"orders-1": 2})]


def test_a_member_with_the_consumer_protocol_has_the_brokers_session_timeout():
    request = messages.ConsumerGroupHeartbeatRequest(group_id="billing", member_id="a", member_epoch=0)
    response = messages.ConsumerGroupHeartbeatResponse(
        throttle_time_ms=0, error_code=0, member_epoch=1, heartbeat_interval_ms=5000
    )
    frame = framed_request(68, 1, 0, b"billing", encode(request, 1))
    events = exchange_all([frame], framed_response(0, encode(response, 1)))
    assert [event.session_timeout_ms for event in events if event.kind == "traffic.joined"] == [45_000]
