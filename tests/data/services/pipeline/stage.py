"""One stage of a pipeline: `stage.py SOURCE TARGET` wraps each message in a new one, and then commits it."""

import json
import os
import sys

from confluent_kafka import Consumer, KafkaException, Producer

SOURCE, TARGET = sys.argv[1:]


def raise_on_error(error, _):
    if error is not None:
        raise KafkaException(error)


servers = {"bootstrap.servers": os.environ["KAFKA_BROKERS"]}
offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer(servers | offsets | {"group.id": f"{TARGET}-writer"})
consumer.subscribe([SOURCE])
producer = Producer(servers)
while True:
    messages = [message for message in consumer.consume(100, timeout=0.5) if not message.error()]
    if not messages:
        continue
    for message in messages:
        value = json.dumps({SOURCE: json.loads(message.value())})
        producer.produce(TARGET, value, message.key(), on_delivery=raise_on_error)
    producer.flush()
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:  # the next commit covers these messages too
        print(error, file=sys.stderr)
