"""Parses the output of ZooKeeper's four-letter words (ZooKeeper Administrator's Guide)."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from pytest_kcontroller.model.cluster import Address

NOT_ALLOWED = "is not executed because it is not in the whitelist"
NOT_SERVING = b"This ZooKeeper instance is not currently serving requests\n"
_SESSION = re.compile(r"0x([0-9a-f]+)")


@dataclass(frozen=True, slots=True)
class ClientConnection:
    """A connection with a session, as the server reports it."""

    peer: Address
    """The client's address."""
    timeout_ms: int
    """The negotiated session timeout."""


@dataclass(frozen=True, slots=True)
class Dump:
    """The live sessions and their ephemeral znodes. A follower may list only its own sessions."""

    sessions: frozenset[int]
    ephemerals: Mapping[int, tuple[str, ...]]


@dataclass(frozen=True, slots=True)
class ServerStatus:
    """The state of a server that serves clients."""

    mode: str
    zxid: int
    """The last transaction that it has applied."""
    synced_followers: int | None
    """None unless it leads."""

    def behind(self, leader: ServerStatus) -> int:
        """Returns how many transactions of the leader's epoch this server has not applied."""
        epoch_start = leader.zxid >> 32 << 32
        return max(0, leader.zxid - max(self.zxid, epoch_start))


def read_status(srvr: str, mntr: str) -> ServerStatus | None:
    """Returns None if the server does not serve clients."""
    mode = re.search(r"^Mode: (\w+)$", srvr, re.MULTILINE)
    zxid = re.search(r"^Zxid: 0x(\w+)$", srvr, re.MULTILINE)
    if mode is None or zxid is None:
        return None
    followers = re.search(r"^zk_synced_followers\t(\d+)$", mntr, re.MULTILINE)
    return ServerStatus(mode[1], int(zxid[1], 16), int(followers[1]) if followers else None)


def read_connections(cons: str) -> dict[int, ClientConnection]:
    """Returns the connections by session id. Omits closing connections, whose peer is `null`."""
    found = {}
    for line in cons.splitlines():
        peer, _, rest = line.strip().lstrip("/").partition("[")
        fields = dict(part.split("=", 1) for part in rest.partition("(")[2].rstrip(")").split(",") if "=" in part)
        host, _, port = peer.rpartition(":")
        if "sid" in fields and "to" in fields and port.isdigit():
            found[int(fields["sid"], 16)] = ClientConnection(Address(host, int(port)), int(fields["to"]))
    return found


def read_dump(dump: str) -> Dump:
    head, _, rest = dump.partition("ephemeral nodes dump:")
    sessions = {int(found, 16) for found in _SESSION.findall(head)}
    ephemerals = dict(_paths(rest.partition("Connections dump:")[0]))
    return Dump(frozenset(sessions | ephemerals.keys()), ephemerals)


def read_watches(wchc: str) -> dict[int, tuple[str, ...]]:
    """Returns the watched paths by session id."""
    return dict(_paths(wchc))


def _paths(text: str) -> Iterator[tuple[int, tuple[str, ...]]]:
    """Parses blocks that consist of a session id followed by tab-indented paths."""
    session = None
    paths: list[str] = []
    for line in [*text.splitlines(), ""]:
        if session is not None and line.startswith("\t"):
            paths.append(line[1:])
            continue
        if session is not None:
            yield session, tuple(sorted(paths))
        found = re.fullmatch(r"0x([0-9a-f]+):?", line)
        session = int(found[1], 16) if found else None
        paths = []
