"""endpoints.py ZOOKEEPER COUNT: registers two endpoints, and COUNT of them again after each expiry."""

import queue
import sys

from kazoo.client import KazooClient, KazooState

client = KazooClient(sys.argv[1], timeout=6)
states = queue.Queue()
client.add_listener(states.put)
client.start(timeout=60)
names = ["http", "grpc"]
while True:
    for name in names:
        client.retry(client.create, f"/endpoints/{name}-", name.encode(), ephemeral=True, sequence=True, makepath=True)
    print("registered", flush=True)
    while states.get() != KazooState.LOST:
        pass
    names = names[: int(sys.argv[2])]
