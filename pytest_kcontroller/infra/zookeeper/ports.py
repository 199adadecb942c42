"""Ports that stay reserved across a server's restarts, and the peer addresses of an ensemble."""

import contextlib
import secrets
import socket
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.runtime.platforms import MACOS

TICK_MS = 200
"""ZooKeeper's tickTime. The minimum session timeout is two ticks, or 400 ms; the maximum is configured separately."""
INIT_TICKS = 50
"""ZooKeeper's initLimit: the ticks that a follower may take to connect."""
SYNC_TICKS = 10
"""ZooKeeper's syncLimit: the ticks that a follower may lag. A paused leader is replaced after this many."""
SYNC_LIMIT_MS = SYNC_TICKS * TICK_MS
EPHEMERAL_RANGE = Path("/proc/sys/net/ipv4/ip_local_port_range")
LAST_PORT = 65535
MACOS_PORTS = range(20000, 32768)
"""Ports below the ephemeral ranges of macOS and of a container engine's virtual machine."""
ATTEMPTS = 20


def lag_risks_expiry(lag_ms: float, session_timeout_ms: float) -> bool:
    """Whether a follower's lag can expire the sessions of its clients.

    A follower reports its live sessions only in response to the leader's ping (ZooKeeper's Learner.ping), which the lag
    delays. The last report may be older by a client's ping interval, a third of the timeout, and by a tick.
    """
    return lag_ms + TICK_MS > session_timeout_ms * 2 / 3


def lag_expiry_warning(lag_ms: int, session_timeout_ms: int) -> str:
    return f"a lag of {lag_ms} ms can expire the sessions on that ZooKeeper server, whose timeout is {session_timeout_ms} ms"


class ReservedPort:
    """Reserves a port on all loopback addresses, since the proxies of the links to one node listen on several.

    Until `release`, the kernel does not hand it out as an ephemeral port, for listening (with or without SO_REUSEADDR)
    or for connecting. A server that binds it explicitly with SO_REUSEADDR, as Java does on Linux, can still listen on
    it. Docker binds in that way too, and counts through the ephemeral range when it publishes a container's port. It
    would take the port of a server that is down, so the port is above that range where possible.
    """

    def __init__(self) -> None:
        self._socket = _reserve_on_macos() if MACOS else _reserve()
        self.number: int = self._socket.getsockname()[1]

    def release(self) -> None:
        """Frees the port. Idempotent."""
        self._socket.close()


def _reserve() -> socket.socket:
    reservation = socket.socket()
    for port in _above_ephemeral_range():
        with contextlib.suppress(OSError):
            reservation.bind(("", port))  # without SO_REUSEADDR, so it fails on another reservation
            break
    else:
        reservation.bind(("", 0))
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return reservation


def _reserve_on_macos() -> socket.socket:
    """Binds the UDP port with the number of a free TCP port, which keeps other reservations away.

    On macOS, connecting to a TCP port that is bound but not listening times out, so a dead server would look partitioned.
    """
    reservation = socket.socket(type=socket.SOCK_DGRAM)
    for _ in range(ATTEMPTS):
        address = ("127.0.0.1", secrets.choice(MACOS_PORTS))
        with contextlib.suppress(OSError), socket.socket() as probe:
            probe.bind(address)
            reservation.bind(address)
            return reservation
    reservation.close()
    what = f"found no free port from {MACOS_PORTS[0]} to {MACOS_PORTS[-1]} on 127.0.0.1"
    raise EnvironmentFailure(what, hint="stop the servers that use these ports")


def _above_ephemeral_range() -> list[int]:
    """Returns some random ports, or none if the range is unknown or has no ports above it."""
    try:
        ports = range(int(EPHEMERAL_RANGE.read_text(encoding="ascii").split()[1]) + 1, LAST_PORT + 1)
    except OSError:
        return []
    return [secrets.choice(ports) for _ in range(ATTEMPTS)] if ports else []


PEER_PORTS = (2888, 3888)
"""ZooKeeper's usual quorum and election ports, for a server with its own IP address."""


@dataclass(frozen=True, slots=True)
class EnsembleMember:
    """One server's number, and the addresses of all servers in its ensemble.

    On loopback, `ports` has each server's quorum and election port. Otherwise `hosts` has each server's IP address.
    """

    number: int
    """The server's number. It starts at 1, as in the file `myid`."""
    ports: tuple[tuple[ReservedPort, ReservedPort], ...]
    hosts: tuple[str, ...] = ()
    proxies: Mapping[int, tuple[int, int]] = field(default_factory=dict)
    """The quorum and election ports, by peer, that this server connects to instead of the peer's own."""

    @classmethod
    def on_hosts(cls, hosts: Sequence[str]) -> Sequence[Self]:
        """Returns the members of an ensemble with one server on each host."""
        return [cls(number, (), tuple(hosts)) for number in range(1, len(hosts) + 1)]

    @classmethod
    def on_loopback(cls, count: int) -> Sequence[Self]:
        """Returns the members of an ensemble of `count` servers on reserved loopback ports."""
        ports = tuple((ReservedPort(), ReservedPort()) for _ in range(count))
        return [cls(number, ports) for number in range(1, count + 1)]

    @property
    def peers(self) -> list[str]:
        """The `server.N=HOST:PORT:PORT` lines of all members."""
        if self.hosts:
            quorum, election = PEER_PORTS
            return [f"server.{number}={host}:{quorum}:{election}" for number, host in enumerate(self.hosts, 1)]
        lines = []
        for number, (quorum_port, election_port) in enumerate(self.ports, 1):
            quorum, election = self.proxies.get(number, (quorum_port.number, election_port.number))
            lines.append(f"server.{number}=127.0.0.1:{quorum}:{election}")
        return lines

    @property
    def configuration(self) -> str:
        """The lines that an ensemble member adds to zoo.cfg."""
        return "\n".join([f"initLimit={INIT_TICKS}", f"syncLimit={SYNC_TICKS}", *self.peers, ""])

    def release(self) -> None:
        """Frees the ports of all members."""
        for pair in self.ports:
            for port in pair:
                port.release()
