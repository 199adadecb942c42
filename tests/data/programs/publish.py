"""A service with two ports. It publishes their addresses in ZooKeeper and connects to those of its peers.

    publish.py ZK ID PORT ADVERTISED PORT ADVERTISED

A server sends the name of its port, reads to the end, and echoes the data. The client is a detached child process. It
prints each change in whether a peer responds.
"""

import json
import os
import socket
import socketserver
import sys
import threading
import time

from kazoo.client import KazooClient

zookeeper, me, *rest = sys.argv[1:]
PORTS = {"main": rest[:2], "api": rest[2:]}
TIMEOUT_S = 2 * float(os.environ.get("KC_TIMEOUT_SCALE") or 1)


def responds(address: str, expected: str) -> bool:
    host, port = address.split(":")
    try:
        with socket.create_connection((host, int(port)), timeout=TIMEOUT_S) as link, link.makefile("r") as lines:
            if lines.readline() != f"{expected}\n":
                return False
            link.sendall(me.encode())
            link.shutdown(socket.SHUT_WR)
            return lines.read() == me
    except OSError:
        return False


def watch(peer: str, port: str, address: str) -> None:
    last = None
    while True:
        if (now := responds(address, f"{peer}/{port}")) != last:
            os.write(1, json.dumps({"peer": int(peer), "port": port, "up": now}).encode() + b"\n")
        last = now
        time.sleep(0.1)


class Echo(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        port = next(name for name, (number, _) in PORTS.items() if int(number) == self.request.getsockname()[1])
        self.wfile.write(f"{me}/{port}\n".encode())
        self.wfile.write(self.rfile.read())


client = os.fork() == 0
zk = KazooClient(zookeeper)
zk.start()
if client:
    os.setsid()
    watched = set()
    while True:
        for peer in set(zk.get_children("/members") if zk.exists("/members") else ()) - watched:
            watched.add(peer)
            for name, address in json.loads(zk.get(f"/members/{peer}")[0]).items():
                threading.Thread(target=watch, args=(peer, name, address), daemon=True).start()
        time.sleep(0.1)

socketserver.ThreadingTCPServer.allow_reuse_address = socketserver.ThreadingTCPServer.daemon_threads = True
for number, _ in PORTS.values():
    server = socketserver.ThreadingTCPServer(("127.0.0.1", int(number)), Echo)
    threading.Thread(target=server.serve_forever, daemon=True).start()
published = json.dumps({name: address for name, (_, address) in PORTS.items()})
if not zk.exists(f"/members/{me}"):
    zk.create(f"/members/{me}", published.encode(), makepath=True)
threading.Event().wait()
