"""The reachable node with the lowest id leads, so each side of a partition gets a leader.

Usage: python lowest.py ZOOKEEPER ID PEERS
"""

import json
import socket
import socketserver
import sys
import threading
import time

from kazoo.client import KazooClient

zookeeper, me, peers = sys.argv[1:]
addresses = dict(each.split("=") for each in peers.split(","))


class Answer(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(self.rfile.readline())


def answers(peer: str) -> bool:
    host, port = addresses[peer].split(":")
    try:
        with socket.create_connection((host, int(port)), timeout=0.5) as link:
            link.sendall(b"are you there?\n")
            return link.recv(100) != b""
    except OSError:
        return False


KazooClient(zookeeper).start()
host, port = addresses[me].split(":")
socketserver.ThreadingTCPServer.allow_reuse_address = True  # the test harness reserves the port
server = socketserver.ThreadingTCPServer((host, int(port)), Answer)
threading.Thread(target=server.serve_forever, daemon=True).start()
while not all(answers(peer) for peer in addresses):
    time.sleep(0.1)  # wait until every peer has started

leads = False
while True:
    if any(answers(peer) for peer in addresses if peer < me) == leads:
        leads = not leads
        print(json.dumps({"leads" if leads else "follows": "/lowest"}), flush=True)
    time.sleep(0.1)
