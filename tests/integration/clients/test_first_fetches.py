"""Built-in nodes record where a user's client begins to read."""

from contextlib import closing

import pytest
from kafka import KafkaConsumer, TopicPartition

pytestmark = pytest.mark.slow


def test_a_node_records_the_first_fetch_of_the_users_client_alone(kcluster, khistory):
    kcluster.create_topic("orders", assignment={0: (0, 1)})
    kcluster.produce("orders", ["a", "b", "c"])
    kcluster.consume("orders")
    partition = TopicPartition("orders", 0)

    with closing(KafkaConsumer(bootstrap_servers=kcluster.bootstrap_servers, client_id="billing")) as consumer:
        consumer.assign([partition])
        consumer.seek(partition, 1)
        assert next(consumer).value == b"b"
        kcluster.produce("orders", ["d"])
        assert [next(consumer).value, next(consumer).value] == [b"c", b"d"]

    began = [(event["client_id"], event["offsets"]) for event in khistory.of("traffic.fetch-began")]
    assert began == [("billing", {"orders-0": 1})]
