"""Three client libraries consume with a group through the loss of its coordinator, and lose nothing."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller import KCluster
from tests.tools import group_consumers
from tests.tools.group_consumers import CLIENTS, coordinator_of


@contextmanager
def consuming(client: str, servers: str, output: Path) -> Iterator[None]:
    command = [sys.executable, group_consumers.__file__, client, servers, "orders", client]
    with output.open("w") as file, subprocess.Popen(command, stdout=file) as process:
        try:
            yield
        finally:
            process.kill()


def reports(output: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in output.read_text().split("\n")[:-1]]


@pytest.mark.exhaustive
@pytest.mark.jvm
@pytest.mark.kcontroller(backend="kafka", session_timeout_ms=10_000, config={"offsets.topic.num.partitions": 1})
def test_groups_survive_their_coordinator(kcluster: KCluster, tmp_path: Path) -> None:
    """The offsets topic has one partition, so all groups have the same coordinator."""
    kcluster.create_topic("orders", partitions=3, replication_factor=3, config={"min.insync.replicas": 2})
    kcluster.wait_until_converged()  # aiokafka gets no partition for minutes if it joins before the brokers know them
    numbers = count()

    def produce_to_each_partition() -> set[str]:
        values = [f"order-{next(numbers)}" for _ in range(3)]
        for partition, value in enumerate(values):
            kcluster.produce("orders", [value], partition=partition)
        return set(values)

    def values(key: str) -> list[set[Any]]:
        return [{line.get(key) for line in reports(tmp_path / client)} for client in CLIENTS]

    def wait_for_a_new_commit() -> None:
        """A commit can fail during a rebalance, so there must be further records to commit."""
        new = set[str]()

        def has_committed() -> bool:
            new.update(produce_to_each_partition())
            return all(new & committed for committed in values("committed"))

        kcluster.wait_until(has_committed, timeout_s=90, interval_s=0.5)

    with ExitStack() as stack:
        for client in CLIENTS:
            stack.enter_context(consuming(client, kcluster.bootstrap_servers, tmp_path / client))
        wait_for_a_new_commit()
        kcluster.wait_until_converged()
        produce_to_each_partition()
        kcluster.kill(lost := coordinator_of(kcluster, "any"))
        kcluster.wait_until_converged()
        wait_for_a_new_commit()
        assert coordinator_of(kcluster, "any") != lost
        last = produce_to_each_partition()
        kcluster.wait_until(lambda: all(map(last.issubset, values("value"))), timeout_s=90)

    for client in CLIENTS:
        consumer = kcluster.track("orders").consumer(client)
        for line in reports(tmp_path / client):
            if "value" in line:
                consumer.processed(line["value"], partition=line["partition"], offset=line["offset"])
    kcluster.check(nothing_lost=True)
