"""What the readers of layout and plan files share: the cleaned text, and the partitions that it lists."""

from dataclasses import dataclass, field
from pathlib import Path

from pytest_kcontroller.cluster.admin.reassignments import replica_list_error
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.topic_names import RULE, topic_name_error
from pytest_kcontroller.utils.text import clean_pasted
from pytest_kcontroller.utils.text_files import MIB, decode, read_bytes
from pytest_kcontroller.utils.wording import abridge

MAX_LISTING_BYTES = 64 * MIB
MAX_REPLICAS = 1000
"""The limit for one partition, which keeps the time for checking its replicas negligible."""
MAX_NAMED = 5
_ROW_WORD = "artition"
"""Each listed partition has these letters. In UTF-16, zeros separate them."""


@dataclass(frozen=True, slots=True)
class ListedPartition:
    where: str
    topic: str
    number: int
    replicas: tuple[int, ...]
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()
    leader: int | None = None
    """-1 if the partition has no leader, and None if the format has no leaders."""
    isr: tuple[int, ...] = ()

    def __post_init__(self) -> None:
        if len(self.replicas) > MAX_REPLICAS:
            raise UsageError(f"{self.name} has more than {MAX_REPLICAS:,} replicas", where=self.where)

    @property
    def name(self) -> str:
        return f"{self.topic}-{self.number}"

    def target(self) -> tuple[int, ...]:
        """Returns the replicas that remain after a reassignment in progress. Raises UsageError if they are invalid."""
        if (why := topic_name_error(self.topic)) is not None:
            raise UsageError(why, where=self.where, hint=RULE)
        replicas = tuple(replica for replica in self.replicas if replica not in self.removing)
        if (why := replica_list_error(replicas, replicas)) is not None:
            raise UsageError(f"replicas of {self.name}: {why}", where=self.where, hint="list distinct broker ids")
        return replicas


@dataclass(frozen=True, slots=True)
class TopicHeader:
    where: str
    topic: str
    partitions: int
    replication_factor: int | None
    configs: dict[str, str] | None


@dataclass(slots=True)
class Listing:
    """The contents of a file, in its order."""

    partitions: list[ListedPartition] = field(default_factory=list)
    headers: list[TopicHeader] = field(default_factory=list)
    omitted: dict[str, dict[str, None]] = field(default_factory=dict)
    """For each kind of thing that a run does not reproduce, its occurrences."""
    offline: set[int] = field(default_factory=set)
    """The brokers that the field `Offline:` of some partition names."""
    live_brokers: tuple[int, ...] | None = None
    controller: int | None = None
    from_kcat: bool = False

    def omit(self, what: str, occurrence: str) -> None:
        self.omitted.setdefault(what, {})[occurrence] = None

    @property
    def abridged(self) -> dict[str, str]:
        """`omitted`, with the occurrences as one short text."""
        return {what: abridge([*names], limit=MAX_NAMED, count_format=",") for what, names in self.omitted.items()}

    @property
    def notes(self) -> tuple[str, ...]:
        return tuple(f"{what}: {names}" for what, names in self.abridged.items())


def read_pasted(path: Path) -> str:
    """Reads a file without colour codes, invisible characters and chat quoting. All blanks become spaces."""
    data = read_bytes(path, max_bytes=MAX_LISTING_BYTES)
    has_utf16_rows = "\0".join(_ROW_WORD).encode() in data
    if has_utf16_rows and _ROW_WORD.encode() in data:  # the parsers skip lines that they do not know
        hint = "export it again with one command, or save all of it as UTF-8"
        raise UsageError("mixes UTF-8 with UTF-16, as after `>>` in PowerShell", where=str(path), hint=hint)
    return clean_pasted(decode(data, path))


def observers_error(name: str, observers: object, where: str) -> UsageError:
    what = f"{name} has the observers {observers}, which are neither in sync nor elected like other replicas"
    hint = "observers cannot be modelled; to test without them, remove them from the replicas and delete their field"
    return UsageError(what, where=where, hint=hint)
