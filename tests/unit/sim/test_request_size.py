"""The sessions count the bytes that kazoo sends."""

import pytest

from pytest_kcontroller.zookeeper import session as port
from pytest_kcontroller.zookeeper.kazoo_codec import encode_request
from pytest_kcontroller.zookeeper.request_size import MAX_REQUEST_BYTES, size_of

WRITES = (port.Create("/ä", b"data"), port.SetData("/a", b"data"), port.Delete("/a"))
READS = (port.GetData("/a"), port.GetChildren("/a"))
OTHERS = (port.Exists("/a"), port.Sync("/a"), port.Multi((*WRITES, port.Check("/a", 1))), port.MultiRead(READS))
HEADER_BYTES = 8


@pytest.mark.parametrize("chroot", ["", "/röot"])
@pytest.mark.parametrize("sent", [*WRITES, *READS, *OTHERS], ids=lambda sent: type(sent).__name__)
def test_the_size_is_that_on_the_wire(sent, chroot):
    assert size_of(sent, chroot) == HEADER_BYTES + len(encode_request(sent, chroot, print).serialize())


def test_a_multi_of_many_small_operations_fits():
    assert size_of(port.Multi((port.Check("/a", 0),) * 12_000), "/kc-test") < MAX_REQUEST_BYTES
