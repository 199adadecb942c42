"""member.py ZOOKEEPER ID [OPTION...]: each node registers below /members, and the one that creates /leader leads.

The leader keeps writing /data. With the option `claims`, it prints when it leads and follows. Other options plant bugs:

- `registers-once`: a node does not register in a new session.
- `stands-once`: a node tries to lead only at its start.
- `keeps-leading`: a leader ignores the loss of its connection and its session.
- `steals`: a starting node deletes the leader's znode if it has run before.
"""

import json
import sys
import time
from contextlib import suppress

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException, NodeExistsError, NoNodeError

zookeeper, me, *options = sys.argv[1:]
client = KazooClient(zookeeper, timeout=6)
term = None
"""While this node leads: the name of an ephemeral znode that fences its writes."""


def claim(**line):
    if "claims" in options:
        print(json.dumps({**line, "at_ns": time.monotonic_ns()}), flush=True)


def step_down(state):
    global term
    if term and state != KazooState.CONNECTED and "keeps-leading" not in options:
        term = None
        claim(follows="/leader")


def create_if_missing(path):
    if not client.exists(path):
        with suppress(NodeExistsError):
            client.create(path, me.encode(), ephemeral=True, makepath=True)


def stand():
    global term
    create_if_missing("/leader")
    leader = client.exists("/leader")
    session = client.client_id
    if leader and session and leader.ephemeralOwner == session[0]:
        create_if_missing(f"/terms/{leader.czxid}")
        term = f"/terms/{leader.czxid}"
        claim(leads="/leader", epoch=leader.czxid)


def write(fence):
    transaction = client.transaction()
    if "keeps-leading" not in options:
        transaction.check(fence, 0)
    transaction.set_data("/data", me.encode())
    transaction.commit()


client.add_listener(step_down)
client.start(timeout=60)
client.ensure_path("/data")
while me != "0" and not client.exists("/started/0"):
    time.sleep(0.1)  # node 0 leads first
if "steals" in options and client.exists(f"/started/{me}"):
    with suppress(NoNodeError):
        client.delete("/leader")

claim(follows="/leader")
stand()
create_if_missing(f"/members/{me}")
client.ensure_path(f"/started/{me}")
print("started", flush=True)
while True:
    time.sleep(0.3)
    with suppress(KazooException):
        if "registers-once" not in options:
            create_if_missing(f"/members/{me}")
        if fence := term:
            write(fence)
        elif "stands-once" not in options:
            stand()
