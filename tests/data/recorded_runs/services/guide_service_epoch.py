"""The service.py of docs/2-other-uses/service-guide.md, after the fix: its claims have an epoch."""

import json
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NodeExistsError

zookeeper, name = sys.argv[1:]
client = KazooClient(zookeeper, timeout=1.5)
client.start()
client.retry(client.ensure_path, "/my/members")


def look() -> int | None:
    """Returns this node's epoch, or None if it is not the leader."""
    if not client.exists(f"/my/members/{name}"):
        client.create(f"/my/members/{name}", ephemeral=True)
    try:  # noqa: SIM105 (as in the guide)
        client.create("/my/leader", name.encode(), ephemeral=True)
    except NodeExistsError:
        pass
    leader = client.get("/my/leader")[1]
    session = client.client_id[0] if client.client_id else None
    return leader.czxid if leader.ephemeralOwner == session else None


epoch = None
while True:
    try:
        if (current := look()) != epoch:
            epoch = current
            line = {"leads": "/my/leader", "epoch": epoch} if epoch else {"follows": "/my/leader"}
            print(json.dumps(line), flush=True)
    except KazooException:
        pass  # retry on the next iteration
    time.sleep(0.1)
