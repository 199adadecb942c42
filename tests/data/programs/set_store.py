"""A set whose leader accepts writes over TCP, and its client. It prints no claims, like an unmodified service.

set_store.py serve ZK PORT FILE careful|careless    a careless leader never steps down
set_store.py write NODES
set_store.py read NODES
"""

import itertools
import json
import socket
import socketserver
import sys
import threading
import time
from pathlib import Path


def serve(zookeeper, port, file, mode):
    from kazoo.client import KazooClient

    leads, stored, writes = threading.Event(), Path(file), itertools.count()
    stored.touch()

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            if not (request := self.rfile.readline().strip()) or not leads.is_set():
                return
            if request == b"read":
                self.wfile.write(stored.read_bytes())
                return
            with stored.open("ab") as values:
                values.write(request + b"\n")
            self.wfile.write(b"ok")
            if next(writes) == 2:  # a trigger for faults
                client.create_async("/set/written")

    socketserver.TCPServer.allow_reuse_address = True
    server = socketserver.TCPServer(("127.0.0.1", int(port)), Handler)
    client = KazooClient(zookeeper, timeout=3)
    client.start()
    if mode == "careful":
        client.add_listener(lambda state: leads.clear())
    threading.Thread(target=server.serve_forever, daemon=True).start()
    client.Lock("/set/leader").acquire()
    leads.set()
    threading.Event().wait()


def call(address, request):
    host, port = address.split(":")
    with socket.create_connection((host, int(port))) as link:
        link.sendall(f"{request}\n".encode())
        return link.makefile().read()


def step(type, f, node, **more):
    print(json.dumps({"type": type, "f": f, "node": int(node), "at_ns": time.monotonic_ns(), **more}), flush=True)


def write(nodes):
    for value, (node, address) in enumerate(itertools.cycle(nodes)):
        step("invoke", "write", node, value=value)
        step("ok" if call(address, value) else "fail", "write", node, value=value)
        time.sleep(0.05)


def read(nodes):
    for node, address in nodes:
        if values := call(address, "read").split():
            step("ok", "read", node, value=[int(value) for value in values])


if sys.argv[1] == "serve":
    serve(*sys.argv[2:])
else:
    {"write": write, "read": read}[sys.argv[1]]([each.split("=") for each in sys.argv[2].split(",")])
