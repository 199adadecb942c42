"""A service whose leader counts in /my/data/count: python election.py HOST:PORT ID SESSION_TIMEOUT_MS [fenced]

kazoo's election recipe does not notify the leader when its session expires. Without `fenced`, the old leader keeps
writing in the client's next session. With `fenced`, ZooKeeper rejects those writes.
"""

import json
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.recipe.election import Election

ELECTION, COUNT = "/my/election", "/my/data/count"


def say(**line):
    print(json.dumps({**line, "at_ns": time.monotonic_ns()}), flush=True)


def count_on(client):
    value = int(client.get(COUNT)[0] or b"0")
    client.set(COUNT, b"%d" % (value + 1))


def lead(client):
    """Counts until the process exits."""
    say(leads=ELECTION)
    client.ensure_path(COUNT)
    while True:
        client.retry(count_on, client)
        time.sleep(0.02)


def count_on_if(client, mine):
    """Increments the counter if our election znode still exists, in one transaction. Returns False if it does not."""
    value = int(client.get(COUNT)[0] or b"0")
    transaction = client.transaction()
    transaction.check(mine, version=0)
    transaction.set_data(COUNT, b"%d" % (value + 1))
    return not any(isinstance(result, Exception) for result in transaction.commit())


def lead_fenced(client, election):
    """Counts until leadership is lost. The epoch is the sequence number of our election znode."""
    mine = f"{ELECTION}/{election.lock.node}"
    say(leads=ELECTION, epoch=int(mine[-10:]))
    client.ensure_path(COUNT)
    while client.retry(count_on_if, client, mine):
        time.sleep(0.02)
    say(follows=ELECTION)


def main(hosts, node, timeout_ms, fenced=""):
    client = KazooClient(hosts, timeout=int(timeout_ms) / 1000)
    client.start()
    while True:
        election = Election(client, ELECTION, node)
        try:
            election.run(*((lead_fenced, client, election) if fenced else (lead, client)))
        except KazooException as failed:
            print(f"stands again: {failed!r}", file=sys.stderr, flush=True)


main(*sys.argv[1:])
