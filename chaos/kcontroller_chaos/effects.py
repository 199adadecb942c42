"""The effects that a fault declares. They decide what a check excuses while the fault lasts.

An effect applies to each node that the fault targets, except those on ZooKeeper's servers. A fault need not declare
what ZooKeeper's log shows, such as a deleted znode. The history stores the effects in `fault.asked`.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, fields
from typing import Any, ClassVar, Literal

__all__ = [
    "DataLoss",
    "Effect",
    "Exit",
    "Halt",
    "LinkCut",
    "LinkDelay",
    "LinkEffect",
    "LinkReset",
    "LinkUnreliable",
    "LogDirOffline",
    "Pause",
    "ProduceFailure",
    "SessionEnd",
    "Starvation",
    "ZooKeeperDown",
    "ZooKeeperIsolation",
    "ZooKeeperLag",
    "ZooKeeperWipe",
]

LINKS = ("zookeeper", "control", "data", "client")
ZOOKEEPER, CONTROL, DATA, CLIENT = LINKS
ALL_PEERS = -1
_CHOICES = {
    "link": LINKS,
    "connections": ("both", "outbound", "inbound", "any"),
    "scope": ("all", "unflushed"),
    "servers": ("follower", "leader", "all"),
}


@dataclass(frozen=True, kw_only=True)
class Effect:
    """Base class of the effects in this module. Their constructors raise ValueError for an invalid argument."""

    name: ClassVar[str]
    """The value of the key `effect` in the history."""

    def __post_init__(self) -> None:
        for field in fields(self):
            value = getattr(self, field.name)
            where = f"{type(self).__name__}: `{field.name}`"
            if field.name in _CHOICES:
                if value not in _CHOICES[field.name]:
                    raise ValueError(f"{where} must be one of {', '.join(_CHOICES[field.name])}, not {value!r}")
            elif not isinstance(value, int | float) or not (field.name == "peer" or 0 <= value < 2**53):
                raise ValueError(f"{where} must be a number that is not negative, not {value!r}")


@dataclass(frozen=True, kw_only=True)
class Pause(Effect):
    """The node does not run. With `main_only`, a program's other processes do."""

    name = "pause"
    main_only: bool = False


@dataclass(frozen=True, kw_only=True)
class Starvation(Effect):
    """The node may run slowly or not at all, as when it lacks memory or CPU time."""

    name = "starvation"


@dataclass(frozen=True, kw_only=True)
class Exit(Effect):
    """The node's process ends. If `graceful`, it is asked to, and shuts down first."""

    name = "exit"
    graceful: bool = False


@dataclass(frozen=True, kw_only=True)
class Halt(Effect):
    """The broker halts by itself if it loses its last log directory."""

    name = "halt"


@dataclass(frozen=True, kw_only=True)
class SessionEnd(Effect):
    """The node's ZooKeeper session ends: at the injection if `at_once`, or else at any time until the healing.

    ZooKeeper removes the ephemeral znodes of any session that ends during the fault `linger_ms` late.
    """

    name = "session-end"
    at_once: bool = False
    linger_ms: float = 0


@dataclass(frozen=True, kw_only=True)
class LinkEffect(Effect):
    """Base class of the effects on the node's links.

    `link` is `zookeeper`, `control`, `data` or `client`. Between nodes, `peer` is the other node, or -1 for all.
    `connections` selects those that the node opens (`outbound`), those that it accepts (`inbound`), `both`, or those
    between `any` two nodes.
    """

    link: str
    peer: int = ALL_PEERS
    connections: Literal["both", "outbound", "inbound", "any"] = "both"


@dataclass(frozen=True, kw_only=True)
class LinkCut(LinkEffect):
    """No request on the link gets a response. With `one_way`, traffic still flows in one direction."""

    name = "link-cut"
    one_way: bool = False


@dataclass(frozen=True, kw_only=True)
class LinkUnreliable(LinkEffect):
    """A request on the link may get no response."""

    name = "link-unreliable"


@dataclass(frozen=True, kw_only=True)
class LinkReset(LinkEffect):
    """The open connections break at the injection. New ones work."""

    name = "link-reset"


@dataclass(frozen=True, kw_only=True)
class LinkDelay(LinkEffect):
    """Traffic takes up to `delay_ms` each way, and flows at no less than `rate_kb_s` (0 means no limit)."""

    name = "link-delay"
    delay_ms: float = 0
    rate_kb_s: float = 0

    def round_trip_us(self, message_bytes: int) -> int:
        """Returns the time for a request and a response of this size."""
        return round(2000 * (self.delay_ms + (message_bytes / self.rate_kb_s if self.rate_kb_s else 0)))


@dataclass(frozen=True, kw_only=True)
class ProduceFailure(LinkEffect):
    """The Produce requests for which the broker records `produce.disturbed` fail. All other requests work."""

    name = "produce-failure"
    link: str = CLIENT


@dataclass(frozen=True, kw_only=True)
class LogDirOffline(Effect):
    """One of the broker's log directories cannot be used."""

    name = "log-dir-offline"


@dataclass(frozen=True, kw_only=True)
class DataLoss(Effect):
    """The broker may lose `all` its records, or only its `unflushed` ones.

    If the fault's evidence has a list `partitions`, with names such as `orders-0`, the others lose nothing.
    """

    name = "data-loss"
    scope: Literal["all", "unflushed"] = "all"


@dataclass(frozen=True, kw_only=True)
class ZooKeeperDown(Effect):
    """One `follower` or the `leader` of ZooKeeper's servers does not respond, or `all` of them, as without a quorum."""

    name = "zookeeper-down"
    servers: str = "all"


@dataclass(frozen=True, kw_only=True)
class ZooKeeperIsolation(ZooKeeperDown):
    """One server is cut off from the others. This affects its clients, and every node until a leader is replaced.

    The evidence names the `servers` and their `role`, once the others serve without them. Otherwise all nodes are affected.
    """

    name = "zookeeper-isolation"
    servers: str = "follower"


@dataclass(frozen=True, kw_only=True)
class ZooKeeperLag(LinkDelay):
    """The node's ZooKeeper server lags. On a real ensemble, this delays every client of the `servers` in the evidence."""

    name = "zookeeper-lag"
    link: str = ZOOKEEPER


@dataclass(frozen=True, kw_only=True)
class ZooKeeperWipe(Effect):
    """ZooKeeper loses all znodes and sessions."""

    name = "zookeeper-wipe"


_EFFECTS: Mapping[str, type[Effect]] = {
    effect.name: effect for effect in (globals()[name] for name in __all__) if "name" in vars(effect)
}


def encode_effect(effect: object) -> dict[str, Any]:
    """Returns an entry of `effects` in `fault.asked`. Raises TypeError for anything but an effect of this module."""
    if not isinstance(effect, Effect) or type(effect) not in _EFFECTS.values():
        if isinstance(effect, type):
            raise TypeError(f"{effect.__name__} is a class; an effect is an instance, such as Pause()")
        raise TypeError(f"a {type(effect).__name__} is not one of the effects in {__name__}")
    return {"effect": effect.name, **asdict(effect)}


def decode_effect(entry: Mapping[str, Any]) -> Effect:
    """The inverse of `encode_effect`. Raises KeyError, TypeError or ValueError for a damaged entry."""
    return _EFFECTS[entry["effect"]](**{key: value for key, value in entry.items() if key != "effect"})
