"""Writes and loses records of the topic `orders`, and reads the result of `kcluster.check`."""

from collections.abc import Sequence

import pytest

from pytest_kcontroller import KCluster
from pytest_kcontroller.cluster.records import ConsumedRecord, Producer
from pytest_kcontroller.errors import InvariantError
from pytest_kcontroller.model.cluster import TopicPartition
from tests.integration.fixtures.cluster.records_scenarios import client_of

BOTH = {"nothing_lost": True, "no_duplicates": True}


def write(cluster: KCluster, *values: bytes | None, keys: Sequence[bytes] | None = None, acks: int = -1) -> None:
    """Writes to orders-0 as an application's producer does, without the knowledge of `check`."""
    with client_of(cluster) as client:
        sent = cluster.backend.driver.call(Producer(client, acks=acks).send(TopicPartition("orders", 0), values, keys))
    assert sent.type == "ok"


def failure(cluster: KCluster, **checks: bool) -> str:
    with pytest.raises(InvariantError) as raised:
        cluster.check(**(checks or BOTH))
    return str(raised.value)


def elect_the_stale_follower(cluster: KCluster) -> None:
    """Node 2 must have been stopped."""
    cluster.stop(1)
    cluster.restart(2)
    cluster.elect_unclean("orders")
    cluster.restore()


def stored(offset: int, value: bytes, timestamp_ms: int) -> ConsumedRecord:
    return ConsumedRecord(
        topic="orders", partition=0, offset=offset, key=None, value=value, timestamp_ms=timestamp_ms, leader_epoch=0
    )


def violated(cluster: KCluster, **checks: bool) -> list[str]:
    try:
        cluster.check(**(checks or BOTH))
    except InvariantError as error:
        return [line for line in str(error).splitlines() if not line.startswith(" ")]
    return []
