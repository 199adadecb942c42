"""A typical leader election: the node that creates the znode leads, and claims leadership until its next poll."""

import json
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NodeExistsError

LEADER = "/my/leader"


def emit(**fields: str) -> None:
    print(json.dumps({**fields, "at_ns": time.monotonic_ns()}), flush=True)


def main(zookeeper: str, name: str, timeout_ms: str) -> None:
    client = KazooClient(zookeeper, timeout=int(timeout_ms) / 1000)
    client.start(timeout=30)
    client.retry(client.ensure_path, "/my/members")
    leads = False
    while True:
        try:
            leads = poll(client, name, leads)
        except KazooException as error:
            print(f"trouble: {error!r}", file=sys.stderr)
        time.sleep(0.05)


def poll(client: KazooClient, name: str, leads: bool) -> bool:
    if client.exists(f"/my/members/{name}") is None:
        client.create(f"/my/members/{name}", ephemeral=True)
    try:
        client.create(LEADER, name.encode(), ephemeral=True)
    except NodeExistsError:
        # client_id is None while the session is being renewed
        mine = client.get(LEADER)[1].ephemeralOwner == (client.client_id or (0,))[0]
        if leads != mine:  # an earlier create may have succeeded on a connection that was lost before the response
            emit(**{"leads" if mine else "follows": LEADER})
        return mine
    emit(leads=LEADER)
    return True


if __name__ == "__main__":
    main(*sys.argv[1:])
