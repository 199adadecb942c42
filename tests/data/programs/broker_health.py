"""A health check of Kafka brokers: broker_health.py ZOOKEEPER BOOTSTRAP [DIRECTORY].

Every broker must be registered and answer a request. With DIRECTORY, it has a bug: it remembers each broker's first
registration there, and fails once a broker has restarted.
"""

import socket
import struct
import sys
from pathlib import Path

from kazoo.client import KazooClient

API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)

zookeeper, bootstrap, *memory = sys.argv[1:]
addresses = bootstrap.split(",")
for address in addresses:
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as connection:
        connection.sendall(API_VERSIONS)
        if not connection.recv(4):
            sys.exit(f"{address} does not answer")

client = KazooClient(zookeeper)
client.start()
epochs = {broker: client.exists(f"/brokers/ids/{broker}").czxid for broker in client.get_children("/brokers/ids")}
client.stop()
if len(epochs) < len(addresses):
    sys.exit(f"only {len(epochs)} brokers are registered")

for directory in memory:
    for broker, epoch in epochs.items():
        file = Path(directory, broker)
        if not file.exists():
            file.write_text(str(epoch))
        if file.read_text() != str(epoch):
            sys.exit(f"broker {broker} has restarted")
