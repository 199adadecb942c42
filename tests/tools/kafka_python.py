"""Helpers for the clients of kafka-python."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from kafka.errors import KafkaError
from kafka.record.default_records import DefaultRecordBatch, DefaultRecordBatchBuilder

from pytest_kcontroller.infra.timing import scaled

__all__ = [
    "AdminClient",
    "ConfigResource",
    "DefaultRecordBatch",
    "DefaultRecordBatchBuilder",
    "KafkaConsumer",
    "KafkaError",
    "KafkaProducer",
    "NewPartitions",
    "NewTopic",
    "TopicPartition",
    "admin_client",
]

AdminClient = Any

BOOTSTRAP_S = 30.0
"""kafka-python's default of 2 s is too short on a busy machine."""


@contextmanager
def admin_client(servers: str) -> Iterator[AdminClient]:
    client = KafkaAdminClient(
        bootstrap_servers=servers.split(","), bootstrap_timeout_ms=round(scaled(BOOTSTRAP_S) * 1000)
    )
    try:
        yield client
    finally:
        client.close()
