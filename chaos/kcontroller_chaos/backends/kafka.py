"""The `kafka` backend: like `process`, with Kafka-compatible brokers as the nodes."""

from __future__ import annotations

from kcontroller_chaos.backends import process
from kcontroller_chaos.backends.process import ProcessRun, start_of
from pytest_kcontroller.cluster.nodes.kafka import KafkaNodes
from pytest_kcontroller.infra.kafka import DIGEST_KEY
from pytest_kcontroller.infra.kafka.inspection import check_available, digest
from pytest_kcontroller.infra.kafka.sources import selected_source

__all__ = ("check", "execute", "new_run", "start_of", "versions")


class KafkaRun(ProcessRun):
    node_kind = KafkaNodes


def check(zookeeper_image: str | None, release: str | None = None) -> None:
    process.check(zookeeper_image)
    check_available(selected_source(release))


def versions(zookeeper_image: str | None, release: str | None = None) -> dict[str, str]:
    source = selected_source(release)
    identity = {DIGEST_KEY: found} if (found := digest(source)) else {}
    return {**process.versions(zookeeper_image), "kafka": str(source), **identity}


new_run = KafkaRun.new
execute = KafkaRun.execute
