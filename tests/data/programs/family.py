"""A service with a detached worker, like Patroni with PostgreSQL: `family.py MODE ZK ID SESSION_TIMEOUT_MS`.

The main process runs elect.py. The worker double-forks, calls setsid, forks constantly, and takes time to stop.
In mode `daemon` the command itself daemonizes, and in mode `launcher` it exits only after its daemon is ready.
"""

import json
import os
import signal
import subprocess
import sys
import time
from types import FrameType

import elect
from kazoo.client import KazooClient


def emit(**fields: object) -> None:
    os.write(1, f"{json.dumps(fields)}\n".encode())


def detach() -> bool:
    """Returns True in a new process whose parent has exited, and False in the caller."""
    if child := os.fork():
        os.waitpid(child, 0)
        return False
    os.setsid()
    if os.fork():
        os._exit(0)
    return True


def stop(number: int, frame: FrameType | None) -> None:
    time.sleep(0.2)
    emit(saved=os.getpid())
    os._exit(0)


def work() -> None:
    signal.signal(signal.SIGTERM, stop)
    signal.signal(signal.SIGUSR1, lambda *_: emit(poked=os.getpid()))
    emit(worker=os.getpid())
    while True:
        subprocess.run(["sleep", "0.02"], check=False)


def main(mode: str, zookeeper: str, name: str, timeout_ms: str) -> None:
    if mode != "foreground" and not detach():
        if mode == "launcher":
            client = KazooClient(zookeeper)
            client.start(timeout=30)
            while not client.exists(f"/my/members/{name}"):
                time.sleep(0.05)
            time.sleep(0.5)
            emit(launched=os.getpid())
        return
    if detach():
        work()
    signal.signal(signal.SIGUSR1, lambda *_: os._exit(0))
    emit(main=os.getpid())
    elect.main(zookeeper, name, timeout_ms)


if __name__ == "__main__":
    main(*sys.argv[1:])
