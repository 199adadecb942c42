"""A client that keeps a set in ZooKeeper: `write ZK PREFIX` adds values, and `read ZK DIR` prints them."""

import itertools
import json
import sys
import time
from pathlib import Path

from kazoo.client import KazooClient


def step(kind, f, **fields):
    print(json.dumps({"type": kind, "f": f, **fields}))


mode, hosts, argument = sys.argv[1:]
if mode == "read" and not (tried := Path(argument, "tried")).exists():  # as if the service were still electing
    tried.touch()
    step("ok", "read", value=["partial"])
    sys.exit("no leader yet")
zk = KazooClient(hosts, timeout=30)  # a short timeout would lose the connection on a busy machine
zk.start()
if mode == "read":
    step("ok", "read", value=zk.get_children("/set"))
    sys.exit()
print("connected")
for count in itertools.count():  # SIGTERM leaves the session to expire
    step("invoke", "write", value=f"{argument}-{count}")
    zk.create(f"/set/{argument}-{count}", makepath=True)
    step("ok", "write", at_ns=time.monotonic_ns())
    time.sleep(0.05)
