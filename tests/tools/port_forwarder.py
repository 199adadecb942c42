"""`port_forwarder.py PID`: offers the published ports of the engine PID on 127.0.0.1, as Docker Desktop does."""

import contextlib
import ctypes
import os
import re
import socket
import subprocess
import sys
import threading

EVENTS = ["docker", "events", "--since", "1m", "-f", "event=start", "-f", "event=die", "-f", "event=destroy"]


def spawn(work, *arguments):
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def copy(source, target):
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def relay(near, port):
    with near, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as far:
        back = spawn(copy, far, near)
        copy(near, far)
        back.join()


def serve(listener, port, network):
    assert ctypes.CDLL(None).setns(network, 0) == 0  # for this thread and those that it starts
    with listener, contextlib.suppress(OSError):
        while True:
            spawn(relay, listener.accept()[0], port)


def published_ports():
    listing = subprocess.getoutput("docker ps --format {{.Ports}}")
    ports = set()
    for low, high in re.findall(r":(\d+)(?:-(\d+))?->", listing):
        ports.update(range(int(low), int(high or low) + 1))
    return ports


def main():
    network = os.open(f"/proc/{sys.argv[1]}/ns/net", os.O_RDONLY)
    listeners = {}
    for _ in subprocess.Popen(EVENTS, stdout=subprocess.PIPE).stdout:
        ports = published_ports()
        for port in listeners.keys() - ports:
            listeners.pop(port).shutdown(socket.SHUT_RDWR)
        for port in ports - listeners.keys():
            listeners[port] = socket.create_server(("127.0.0.1", port))
            spawn(serve, listeners[port], port, network)


if __name__ == "__main__":
    main()
