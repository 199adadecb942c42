"""The writes and deletions of Kafka's znodes, decoded as the controller decodes them.

Any client may write anything, so every znode can be unreadable.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from kcontroller_chaos.checking import WRITES, Write
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition, TopicState
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError


@dataclass(slots=True)
class Change:
    write: Write

    @property
    def created(self) -> bool:
        return self.write.type.startswith("create")

    @property
    def deleted(self) -> bool:
        return self.write.type not in WRITES


class ControllerChange(Change):
    """A change of /controller. The end of its owner's session counts as a deletion."""


class EpochChange(Change):
    """A change of /controller_epoch."""


@dataclass(slots=True)
class RegistrationChange(Change):
    """A change of a broker's registration. The end of its owner's session counts as a deletion."""

    broker: int


@dataclass(slots=True)
class TopicChange(Change):
    name: str
    topic: TopicState | None
    """None if the znode is deleted or unreadable."""
    before: Mapping[int, Assignment]
    """The `partitions` of the previous change."""
    last_id: str | None
    """The last id that the topic had before this change, even if a tool has dropped it since."""

    @property
    def partitions(self) -> Mapping[int, Assignment]:
        return {} if self.topic is None else self.topic.partitions

    @property
    def topic_id(self) -> str | None:
        return None if self.topic is None else self.topic.topic_id


@dataclass(slots=True)
class StateChange(Change):
    tp: TopicPartition
    state: LeaderAndIsr | None
    """None if the znode is deleted or unreadable."""
    before: LeaderAndIsr | None
    """The `state` of the previous change."""
    last_readable: StateChange | None = field(repr=False, compare=False)
    """The last earlier change with a `state`, since the znode was created."""
    assignments: Mapping[int, Assignment]
    """The `partitions` of its topic at that time."""


@dataclass(slots=True)
class MarkerChange(Change):
    """A change of the znode that requests a topic's deletion."""

    name: str


@dataclass(slots=True)
class PlanChange(Change):
    """A change of /admin/reassign_partitions. An unreadable plan has no `targets`, not even its valid entries."""

    targets: Mapping[TopicPartition, tuple[int, ...]]
    before: Mapping[TopicPartition, tuple[int, ...]]


@dataclass(slots=True)
class ConfigChange(Change):
    """A change of the config znode at `path`, or the notification of one."""

    path: str
    values: Mapping[str, str] | None
    """What the znode has at that time, or None if it is unreadable."""
    notified: bool
    position: int
    """Its index among all changes."""


def decoded[T](write: Write, decode: Callable[[bytes], T]) -> T | None:
    """Decodes the data of a write. Returns None for a deletion or unreadable data."""
    if write.type not in WRITES:
        return None
    try:
        return decode(str(write.data or "").encode())
    except CorruptZnodeError:
        return None
