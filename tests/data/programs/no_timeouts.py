"""A service without timeouts: it learns of a failure only when a connection closes.

no_timeouts.py leader ZOOKEEPER TIMEOUT_MS              competes for /leader, and exits when the connection closes
no_timeouts.py peer ZOOKEEPER PORT PEER [ADVERTISED]    keeps a connection to PEER, and reports when it closes
"""

import contextlib
import json
import socket
import struct
import sys
import threading
import time

from kazoo.client import KazooClient

CREATE, EPHEMERAL, ALL_PERMISSIONS = 1, 1, 31


def report(**fields: object) -> None:
    print(json.dumps(fields), flush=True)


def connect(address: str) -> socket.socket:
    host, _, port = address.partition(":")
    return socket.create_connection((host, int(port)))


def sized(data: bytes) -> bytes:
    return struct.pack("!i", len(data)) + data


def lead(zookeeper: str, timeout_ms: str) -> None:
    connection = connect(zookeeper)
    responses = connection.makefile("rb")

    def call(request: bytes) -> bytes:
        connection.sendall(sized(request))
        return responses.read(struct.unpack("!i", responses.read(4))[0])

    acl = struct.pack("!ii", 1, ALL_PERMISSIONS) + sized(b"world") + sized(b"anyone")
    create = struct.pack("!ii", 1, CREATE) + sized(b"/leader") + sized(b"") + acl + struct.pack("!i", EPHEMERAL)
    with contextlib.suppress(OSError, struct.error):
        call(struct.pack("!iqiq", 0, 0, int(timeout_ms), 0) + sized(bytes(16)))
        while True:
            if struct.unpack_from("!iqi", call(create))[2] == 0:
                report(leads="/leader")
            time.sleep(0.1)
    report(follows="/leader")
    sys.exit(1)


def watch_peer(zookeeper: str, port: str, peer: str, *_: str) -> None:
    client = KazooClient(zookeeper)
    client.start()

    def greet(server: socket.socket) -> None:
        accepted = []
        while True:
            accepted.append(server.accept()[0])
            accepted[-1].sendall(b"!")

    threading.Thread(target=greet, args=[socket.create_server(("127.0.0.1", int(port)))], daemon=True).start()
    while True:
        with contextlib.suppress(OSError), connect(peer) as connection:
            if connection.recv(1):
                report(connected=True)
                with contextlib.suppress(OSError):
                    connection.recv(1)
                report(connected=False)
        time.sleep(0.1)


if __name__ == "__main__":
    {"leader": lead, "peer": watch_peer}[sys.argv[1]](*sys.argv[2:])
