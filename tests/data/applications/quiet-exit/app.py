"""Publishes clicks with confluent-kafka until it is asked to stop.

The bug: the service shuts down cleanly after any error of the client, although the client recovers from a lost
connection by itself. The status is 0, so a supervisor does not restart the service. The twin stops only after a fatal error.
"""

import itertools
import json
import sys
from threading import Event

from confluent_kafka import Producer

VARIANT, SERVERS = sys.argv[1:]
stopping = Event()


def report(error, message):
    step = {"f": "produce", "topic": "clicks", "value": message.value().decode()}
    if error:
        step |= {"type": "info", "error": error.name()}
    else:
        step |= {"type": "ok", "partition": message.partition(), "offset": message.offset()}
    print(json.dumps(step), flush=True)


def handle_error(error):
    print(f"client error: {error}", file=sys.stderr)
    if error.fatal():
        sys.exit(1)
    if VARIANT == "buggy":
        stopping.set()


producer = Producer({"bootstrap.servers": SERVERS, "error_cb": handle_error})
for number in itertools.count():
    producer.produce("clicks", f"click-{number}", on_delivery=report)
    producer.flush(0.1)
    if stopping.wait(0.1):
        break
