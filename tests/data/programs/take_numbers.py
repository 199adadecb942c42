"""Nodes take numbers from a counter in ZooKeeper. A lock outside ZooKeeper gives them turns.

    take_numbers.py ZOOKEEPER ID LOCK_FILE sync|no-sync

Without `sync`, a node on a lagging server misses the last turn's writes, and takes the same numbers again.
"""

import fcntl
import sys
import time
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

COUNTER = "/app/counter"


def take_two_numbers(client, mode):
    if mode == "sync":
        client.sync(COUNTER)
    data, _ = client.get(COUNTER)
    last = int(data or 0)
    for number in (last + 1, last + 2):
        client.retry(client.set, COUNTER, str(number).encode())


def main(zookeeper, node, lock_file, mode):
    # Node 0 may use any server. The others have one each, so that they never all share its lag.
    hosts = zookeeper if node == "0" else zookeeper.split(",")[int(node)]
    client = KazooClient(hosts, timeout=10, command_retry={"max_tries": -1})
    client.start(timeout=60)
    client.retry(client.ensure_path, COUNTER)
    while True:
        with Path(lock_file).open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            try:
                take_two_numbers(client, mode)
            except KazooException as error:
                print(f"skipped a turn: {error!r}", file=sys.stderr)
        time.sleep(0.1)


if __name__ == "__main__":
    main(*sys.argv[1:])
