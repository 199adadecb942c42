"""A service whose nodes ping each other continuously and report lost peers.

Nodes 3 and above also keep a connection open to node 1, at the address that node 1 wrote to ZooKeeper.
"""

import json
import socket
import sys
import threading
import time

from kazoo.client import KazooClient

TIMEOUT_S = 0.5
STAY = b"stay\n"
open_connections = []
"""Connections that are kept open."""


def serve(server: socket.socket) -> None:
    while True:
        threading.Thread(target=echo, args=[server.accept()[0]], daemon=True).start()


def echo(connection: socket.socket) -> None:
    try:
        line = connection.makefile("rb").readline()
        connection.sendall(line)
    except OSError:
        line = b""
    if line == STAY:
        open_connections.append(connection)
    else:
        connection.close()


def responds(address: str, me: str) -> bool:
    host, port = address.split(":")
    ping = f"{me} asks\n".encode()
    try:
        with socket.create_connection((host, int(port)), timeout=TIMEOUT_S) as connection:
            connection.sendall(ping)
            return connection.makefile("rb").readline() == ping
    except OSError:
        return False


def stay_connected(address: str) -> None:
    host, port = address.split(":")
    open_connections.append(socket.create_connection((host, int(port))))
    open_connections[-1].sendall(STAY)
    open_connections[-1].recv(100)


def main(zookeeper: str, me: str, peers: str, first: str) -> None:
    addresses = {name: address for name, _, address in (each.partition("=") for each in peers.split(","))}
    print(json.dumps({"peers": addresses, "first": first}), flush=True)
    host, _, port = addresses.pop(me).rpartition(":")
    threading.Thread(target=serve, args=[socket.create_server((host, int(port)))], daemon=True).start()
    client = KazooClient(zookeeper)
    client.start(timeout=30)
    if me == "1":
        client.create("/talk", f"{host}:{port}".encode())
    if int(me) >= 3:
        stay_connected(client.get("/talk")[0].decode())
    lost = set(addresses)
    while True:
        for name, address in addresses.items():
            if responds(address, me) != (name not in lost):
                lost ^= {name}
                print(json.dumps({"lost" if name in lost else "hears": int(name)}), flush=True)
        time.sleep(0.05)


if __name__ == "__main__":
    main(*sys.argv[1:])
