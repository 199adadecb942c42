"""Compares the embedded toxiproxy with the real server.

    KCONTROLLER_TOXIPROXY_SERVER=PATH python benchmarks/toxiproxy.py [--json]     # without the variable: embedded only

A client and a server in this process communicate through one proxy, over 1 or 200 connections. Throughput is measured with
256 MB in one direction, with and without toxics. Round trips are also measured without a proxy (`direct`), to show the added
latency. The servers alternate, and the fastest round is reported. CPU seconds are the proxy process's minimum, which
depends less on background load.
"""

from __future__ import annotations

import argparse
import json
import platform
import selectors
import socket
import statistics
import threading
import time
from contextlib import ExitStack
from typing import Any

import psutil

from tests.tools.toxiproxy_servers import REAL, Server, Upstream, embedded, real

ROUNDS = 4
MEGABYTE = 1_000_000
BULK = 256 * MEGABYTE
PINGS = 4_000
TOXICS: dict[str, dict[str, int]] = {
    "none": {},
    "noop": {},
    "latency": {"latency": 0},
    "limit_data": {"bytes": 2**60},
    "bandwidth": {"rate": 10_000_000},
    "slicer": {"average_size": 16_000, "size_variation": 1_000},
}
PACED = (1_000, 20_000, 100_000)
TICK_S = 0.01
"""The resolution of the kernel's CPU time accounting."""
MANY = 200
"""The number of concurrent connections."""
CONCURRENT_CASES = ("none", "latency", "ping-pong")
"""The cases that are also measured with MANY connections."""


def main() -> None:
    parser = argparse.ArgumentParser(description="compare the embedded toxiproxy with the real server")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    with ExitStack() as stack:
        servers = {"embedded": stack.enter_context(embedded())}
        if REAL:
            servers["real"] = stack.enter_context(real())
        single: tuple[str | int, ...] = (*TOXICS, *PACED, "ping-pong")
        rows = [measured(servers, case, 1) for case in single]
        rows += [measured(servers, case, MANY) for case in CONCURRENT_CASES]
    if args.json:
        print(json.dumps({"python": platform.python_version(), "rows": rows}))
        return
    print(f"Python {platform.python_version()}, {platform.system()} {platform.machine()}; fastest of {ROUNDS}\n")
    print("case                 server     best        CPU s    ratio to real  per CPU second")
    for row in rows:
        for name in [name for name in (*servers, "direct") if name in row]:
            best, unit = row[name]["best"], row["unit"]
            shares = ("ratio", "cpu_ratio") if name == "embedded" and "ratio" in row else ()
            print(
                f"{row['what']:<20} {name:<10} {best:>6,.0f} {unit:<4} {row[name]['cpu_s']:>6.2f}    ",
                *(f"{row[share]:>8.2f}      " for share in shares),
            )


def measured(servers: dict[str, Server], case: str | int, connections: int) -> dict[str, Any]:
    """Measures one case. `ratio` is embedded / real, for throughput or time; `cpu_ratio` compares throughput per CPU
    second.
    """
    rounds: dict[str, list[tuple[float, float]]] = {name: [] for name in servers}
    for _ in range(ROUNDS if isinstance(case, str) else 2):
        for name, server in servers.items():
            rounds[name].append(one_round(server, case, connections))
    if case == "ping-pong":
        rounds["direct"] = [(direct_us(connections), 0.0) for _ in range(ROUNDS)]
    is_time = case == "ping-pong" or isinstance(case, int)
    row: dict[str, Any] = {
        "what": (f"1 s at {case} KB/s" if isinstance(case, int) else case)
        + (f", {connections}" if connections > 1 else ""),
        "unit": "us" if case == "ping-pong" else "ms" if is_time else "MB/s",
    }
    for name, samples in rounds.items():
        best = (min if is_time else max)(best for best, _ in samples)
        row[name] = {"best": best, "cpu_s": min(cpu_s for _, cpu_s in samples)}
    if "real" in row:
        row["ratio"] = row["embedded"]["best"] / row["real"]["best"]
        row["cpu_ratio"] = row["real"]["cpu_s"] / max(row["embedded"]["cpu_s"], TICK_S)
    return row


def one_round(server: Server, case: str | int, connections: int) -> tuple[float, float]:
    upstream = Upstream()
    proxy = {"name": "p", "listen": "127.0.0.1:0", "upstream": upstream.address}
    listen = server.call("POST", "/proxies", proxy).json()["listen"]
    if isinstance(case, int):
        add(server, "bandwidth", {"rate": case})
    elif case not in ("none", "ping-pong"):
        add(server, case, TOXICS[case])
    pairs = [upstream.connect(listen) for _ in range(connections)]
    process = psutil.Process(server.process.pid)
    before = process.cpu_times()
    if case == "ping-pong":
        best = statistics.median(round_trips(pairs)) * 1e6
    elif isinstance(case, int):
        best = transfer(pairs, case * 1000) * 1000
    else:
        best = BULK / transfer(pairs, BULK) / MEGABYTE
    after = process.cpu_times()
    upstream.close()
    assert server.call("DELETE", "/proxies/p").status_code == 204
    return best, after.user + after.system - before.user - before.system


def direct_us(connections: int) -> float:
    """Returns the median one-byte round trip without a proxy."""
    upstream = Upstream()
    samples = statistics.median(round_trips([upstream.connect(upstream.address) for _ in range(connections)]))
    upstream.close()
    return samples * 1e6


def add(server: Server, kind: str, attributes: dict[str, int]) -> None:
    toxic = {"type": kind, "stream": "upstream", "attributes": attributes}
    assert server.call("POST", "/proxies/p/toxics", toxic).status_code == 200


Pairs = list[tuple[socket.socket, socket.socket]]
"""The client and upstream ends of each connection."""


def transfer(pairs: Pairs, size: int) -> float:
    """Returns the seconds needed to transfer `size` bytes, split evenly across the connections."""
    block, buffer, share = bytes(MEGABYTE), bytearray(MEGABYTE), size // len(pairs)
    remaining = {near: share for near, _ in pairs}

    def send() -> None:
        with selectors.DefaultSelector() as ready:
            for near in remaining:
                near.setblocking(False)
                ready.register(near, selectors.EVENT_WRITE)
            while ready.get_map():
                for key, _ in ready.select():
                    assert isinstance(key.fileobj, socket.socket)
                    remaining[key.fileobj] -= key.fileobj.send(memoryview(block)[: remaining[key.fileobj]])
                    if not remaining[key.fileobj]:
                        ready.unregister(key.fileobj)

    sender = threading.Thread(target=send)
    with selectors.DefaultSelector() as ready:
        for _, far in pairs:
            ready.register(far, selectors.EVENT_READ)
        missing = share * len(pairs)
        started = now()
        sender.start()
        while missing > 0:
            for key, _ in ready.select():
                assert isinstance(key.fileobj, socket.socket)
                missing -= key.fileobj.recv_into(buffer)
        seconds = now() - started
    sender.join()
    return seconds


def round_trips(pairs: Pairs) -> list[float]:
    """Returns round-trip times in seconds. Each round sends one byte on every connection concurrently."""
    rounds = PINGS // len(pairs)

    def echo() -> None:
        with selectors.DefaultSelector() as ready:
            for _, far in pairs:
                ready.register(far, selectors.EVENT_READ)
            missing = rounds * len(pairs)
            while missing:
                for key, _ in ready.select():
                    assert isinstance(key.fileobj, socket.socket)
                    key.fileobj.sendall(key.fileobj.recv(1))
                    missing -= 1

    echoing = threading.Thread(target=echo)
    echoing.start()
    samples = []
    with selectors.DefaultSelector() as ready:
        for near, _ in pairs:
            ready.register(near, selectors.EVENT_READ)
        for _ in range(rounds):
            sent = {}
            for near, _ in pairs:
                sent[near] = now()
                near.sendall(b"x")
            while sent:
                for key, _ in ready.select():
                    assert isinstance(key.fileobj, socket.socket)
                    key.fileobj.recv(1)
                    samples.append(now() - sent.pop(key.fileobj))
    echoing.join()
    return samples


def now() -> float:
    return time.perf_counter()  # noqa: TID251 - the benchmark measures real time


if __name__ == "__main__":
    main()
