"""Kafka clients for a cluster's records: a producer, a consumer, and readers of whole logs.

They use the client links, so the same code runs against simulated nodes, real nodes and Apache Kafka 0.11 or later.
They start no tasks, draw no random numbers, and take their time from the running loop. The caller scales timeouts.
"""

from pytest_kcontroller.cluster.records.client import Client, PartitionInfo
from pytest_kcontroller.cluster.records.connections import check_supported
from pytest_kcontroller.cluster.records.consumer import Consumer
from pytest_kcontroller.cluster.records.errors import ClientError
from pytest_kcontroller.cluster.records.fetching import ConsumedRecord, Fetched
from pytest_kcontroller.cluster.records.logs import log_end_offset, read_log, read_replica
from pytest_kcontroller.cluster.records.producer import ACKS_ALL, Producer, Sent

__all__ = [
    "ACKS_ALL",
    "Client",
    "ClientError",
    "ConsumedRecord",
    "Consumer",
    "Fetched",
    "PartitionInfo",
    "Producer",
    "Sent",
    "check_supported",
    "log_end_offset",
    "read_log",
    "read_replica",
]
