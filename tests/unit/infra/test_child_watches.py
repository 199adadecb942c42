"""Child watches are tracked from traffic that kazoo never sends, and however the traffic is split."""

import struct

import pytest
from kazoo.protocol.serialization import write_string

from pytest_kcontroller.infra.zk_proxy.child_watches import KEPT_BYTES, ChildWatches
from pytest_kcontroller.infra.zookeeper.access import connect_request, frame


def request(xid, operation, body):
    return frame(struct.pack("!ii", xid, operation) + body)


def response(xid, error=0, body=b""):
    return frame(struct.pack("!iqi", xid, 0, error) + body)


def strings(*texts):
    return struct.pack("!i", len(texts)) + b"".join(map(write_string, texts))


@pytest.fixture
def watches():
    watches = ChildWatches()
    watches.from_client(connect_request(1000))
    watches.from_server(frame(bytes(37)))
    return watches


@pytest.mark.parametrize("chunk", [1, 7, 65536])
def test_frames_may_be_split_anywhere(watches, chunk):
    sent = request(1, 8, write_string("/a") + b"\1") + request(2, 12, write_string("/b") + b"\1")
    received = response(1, body=bytes(KEPT_BYTES * 2 if chunk > 7 else 20)) + response(2)
    for data, feed in ((sent, watches.from_client), (received, watches.from_server)):
        for start in range(0, len(data), chunk):
            feed(data[start : start + chunk])
    assert watches.paths == {"/a", "/b"}


@pytest.mark.parametrize("operation", [101, 105])
def test_a_reconnecting_client_sets_its_watches_again(watches, operation):
    watches.from_client(request(-8, operation, bytes(8) + strings("/data") + strings() + strings("/a", "/changed")))
    watches.from_server(response(-1, body=struct.pack("!ii", 4, 3) + write_string("/changed")) + response(-8))
    assert watches.paths == {"/a"}


@pytest.mark.parametrize(("watcher_type", "left"), [(1, set()), (2, {"/a"}), (3, set())])
def test_remove_watches(watches, watcher_type, left):
    watches.from_client(request(1, 8, write_string("/a") + b"\1"))
    watches.from_client(request(2, 18, write_string("/a") + struct.pack("!i", watcher_type)))
    watches.from_server(response(1) + response(2))
    assert watches.paths == left


def test_malformed_frames_are_ignored(watches):
    watches.from_client(frame(b"") + request(1, 8, write_string("/cut")) + request(2, 101, bytes(8) + b"\x7f\0\0\0"))
    watches.from_server(frame(b"x") + response(-1) + response(1))
    watches.from_client(request(3, 8, write_string("/a") + b"\1"))
    watches.from_server(response(3))
    assert watches.paths == {"/a"}
