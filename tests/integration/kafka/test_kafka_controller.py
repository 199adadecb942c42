"""Apache Kafka's own controller among stub brokers."""

import pytest

pytestmark = pytest.mark.kcontroller(backends=["process"])


@pytest.mark.exhaustive
def test_kafka_controller_replaces_a_stopped_leader(kafka_release, zookeeper, kc_stub_brokers):
    release = kafka_release("3.9.1")
    broker = release.start_broker(zookeeper, id=1, config={"auto.leader.rebalance.enable": False})
    stubs = kc_stub_brokers(2)

    output = release.tool(
        "kafka-topics",
        *("--bootstrap-server", broker.bootstrap_server),
        *("--create", "--topic", "orders", "--replica-assignment", "101:102"),
    )

    assert "Created topic orders." in output
    stubs[102].wait_for_leader("orders", by=101)
    stubs[101].stop()
    stubs[102].wait_for_leader("orders", by=102)
    assert {request.controller for request in stubs[102].requests} == {1}
    assert stubs[102].rejected == ()
