"""The clusters on which faults hit the requests of clients, and what their tests read."""

import pytest

KAFKA_4 = "4.4.0"
KAFKA_3 = "3.9.1"
QUICK_GROUPS = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
}
QUICK_CONSUMER_PROTOCOL = {
    "group.consumer.heartbeat.interval.ms": 100,
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.session.timeout.ms": 6000,
    "group.consumer.min.session.timeout.ms": 6000,
}
MUTUAL_TLS = {"ssl.client.auth": "required"}


def on_kafka(release, security="PLAINTEXT", **settings):
    """Returns the marker of a cluster. TLS is always mutual."""
    config = QUICK_GROUPS | (QUICK_CONSUMER_PROTOCOL if release == KAFKA_4 else {})
    config |= MUTUAL_TLS if security.endswith("SSL") else {}
    settings = {"nodes": 1, "session_timeout_ms": 18_000, "config": config} | settings
    return pytest.mark.kcontroller(backend="kafka", kafka_release=release, security=security, **settings)


def committed_values(cluster, topic):
    return [record.value.decode() for record in cluster.consume(topic, isolation="read_committed")]


def events_of(cluster, kind, **fields):
    return [event for event in cluster.history if event["kind"] == kind and fields.items() <= event.items()]
