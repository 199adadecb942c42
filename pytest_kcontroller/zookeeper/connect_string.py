"""ZooKeeper connect strings: `HOST:PORT[,HOST:PORT...][/chroot]`."""

from dataclasses import dataclass
from typing import Self

from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.utils.text import printable

RESERVED = "zookeeper"
"""The top-level znode that ZooKeeper reserves."""


@dataclass(frozen=True, slots=True)
class ConnectString:
    """A parsed connect string. `chroot` is empty or a path without a trailing slash."""

    servers: tuple[Address, ...]
    chroot: str = ""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parses a connect string. Raises ValueError with the reason if it is invalid."""
        hosts, slash, path = text.partition("/")
        servers = tuple(Address.parse(host) for host in hosts.split(","))
        names = path.split("/") if path else []
        if slash and not path:
            return cls(servers)
        for name in names:
            if not name or name in (".", "..") or printable(name) != name:
                raise ValueError(f"the path {slash + path!r} has an invalid component {name!r}")
        if names and names[0] == RESERVED:
            raise ValueError(f"/{RESERVED} is reserved by ZooKeeper")
        return cls(servers, "".join(f"/{name}" for name in names))

    @property
    def hosts(self) -> str:
        """The server list without the chroot."""
        return ",".join(map(str, self.servers))

    @property
    def prefixes(self) -> list[str]:
        """The chroot and its ancestors, outermost first."""
        parts = self.chroot.split("/")
        return ["/".join(parts[:length]) for length in range(2, len(parts) + 1)]

    def __str__(self) -> str:
        return self.hosts + self.chroot
