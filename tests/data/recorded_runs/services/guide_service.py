"""The service.py of docs/2-other-uses/service-guide.md, before the fix: its claims have no epoch."""

import json
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NodeExistsError

zookeeper, name = sys.argv[1:]
client = KazooClient(zookeeper, timeout=1.5)
client.start()
client.retry(client.ensure_path, "/my/members")


def look() -> bool:
    """Returns whether this node is the leader."""
    if not client.exists(f"/my/members/{name}"):
        client.create(f"/my/members/{name}", ephemeral=True)
    try:
        client.create("/my/leader", name.encode(), ephemeral=True)
    except NodeExistsError:
        session = client.client_id[0] if client.client_id else None
        return client.get("/my/leader")[1].ephemeralOwner == session
    return True


leads = False
while True:
    try:
        if look() != leads:
            leads = not leads
            print(json.dumps({"leads" if leads else "follows": "/my/leader"}), flush=True)
    except KazooException:
        pass  # retry on the next iteration
    time.sleep(0.1)
