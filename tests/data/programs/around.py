"""A service whose nodes connect around the proxies on request.

A daemon of each node listens on several addresses that the harness does not know. When a file `NODE.order` appears in the
shared directory, the daemon of that node runs the order in it and then prints `{"done": ORDER}`:

    open KIND ADDRESS    opens a connection and keeps it
    poll KIND ADDRESS    opens a connection and closes it at once
    close                closes all connections that it has opened
"""

import json
import os
import socket
import sys
import threading
import time
from pathlib import Path
from typing import Any

from kazoo.client import KazooClient

KINDS = {
    "tcp": (socket.AF_INET, socket.SOCK_STREAM),
    "udp": (socket.AF_INET, socket.SOCK_DGRAM),
    "unix": (socket.AF_UNIX, socket.SOCK_STREAM),
}


def serve(server: socket.socket) -> None:
    while True:
        threading.Thread(target=drain, args=[server.accept()[0]], daemon=True).start()


def drain(connection: socket.socket) -> None:
    with connection:
        try:
            while connection.recv(100):
                pass
        except OSError:
            pass


def own_host(port: int) -> str:
    """Returns a loopback address that no other node has, even in another cluster."""
    return f"127.9.{port >> 8}.{port & 255}"


def listen(me: str, port: int, shared: Path) -> list[socket.socket]:
    servers = {
        "port": socket.create_server(("127.0.0.1", port)),
        "other": socket.create_server(("127.0.0.1", 0)),
        "own": socket.create_server((own_host(port), 0)),
        "unix": socket.create_server(str(shared / f"{me}.socket"), family=socket.AF_UNIX),  # type: ignore[arg-type]
    }
    for server in servers.values():
        threading.Thread(target=serve, args=[server], daemon=True).start()
    servers["udp"] = socket.socket(*KINDS["udp"])
    servers["udp"].bind(("127.0.0.1", 0))
    names: dict[str, Any] = {name: server.getsockname() for name, server in servers.items()}
    listens = {name: at if name == "unix" else f"{at[0]}:{at[1]}" for name, at in names.items()}
    (shared / f"{me}.json").write_text(json.dumps(listens))
    return list(servers.values())


def connect(source: str, kind: str, address: str) -> socket.socket:
    connection = socket.socket(*KINDS[kind])
    host, _, port = address.rpartition(":")
    if host.startswith("127.9."):
        connection.bind((source, 0))
    connection.connect(address if kind == "unix" else (host, int(port)))
    return connection


def obey(me: str, source: str, shared: Path) -> None:
    file, kept = shared / f"{me}.order", list[socket.socket]()
    while True:
        while not file.exists():
            time.sleep(0.01)
        verb, *arguments = (order := file.read_text()).split()
        file.unlink()
        if verb == "open":
            kept.append(connect(source, *arguments))
        elif verb == "poll":
            connect(source, *arguments).close()
        while verb == "close" and kept:
            kept.pop().close()
        print(json.dumps({"done": order}), flush=True)


def main(zookeeper: str, me: str, port: str, peers: str, directory: str) -> None:
    shared = Path(directory)
    print(json.dumps({"peers": dict(each.split("=") for each in peers.split(","))}), flush=True)
    if os.fork() == 0:
        os.setsid()
        if os.fork():
            os._exit(0)
        _servers = listen(me, int(port), shared)
        obey(me, own_host(int(port)), shared)
    while not (shared / f"{me}.json").exists():
        time.sleep(0.01)
    KazooClient(zookeeper, timeout=20).start(timeout=30)
    threading.Event().wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
