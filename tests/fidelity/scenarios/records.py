"""Reads and compares recordings of Kafka's controller, such as those in tests/data/twin.

    {"seed", "stubs", "system", "steps": [[operation, argument, ...], ...], "log": [an entry per step]}

An entry holds the state after a step, once ZooKeeper and the stub brokers were quiet:

- `ans`: the response if the step is a request, or the name of the ZooKeeper error that the step raised;
- `znodes`: path -> every value written to a partition state or topic znode during the step;
- `got`: stub -> the LeaderAndIsr and StopReplica entries that it received, in order;
- `cache`: stub -> partition -> the latest state from UpdateMetadata;
- `nodes`: path -> its children;
- `restless`: set in the last entry if the system never settled.
"""

from __future__ import annotations

import gzip
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

DATA = Path(__file__).parents[2] / "data" / "twin"

Step = tuple[Any, ...]
Entry = dict[str, Any]
"""A log entry. Stub ids are strings, as in JSON."""


@dataclass(frozen=True, slots=True)
class Record:
    name: str
    stubs: int
    steps: tuple[Step, ...]
    log: tuple[Entry, ...]


class RecordError(Exception):
    """A file is not a valid recording."""


def read_record(path: Path) -> Record:
    try:
        value = json.loads(gzip.decompress(path.read_bytes()))
        steps = tuple(tuple(step) for step in value["steps"])
        return Record(path.name.partition(".")[0], int(value["stubs"]), steps, tuple(value["log"]))
    except (OSError, EOFError, ValueError, KeyError, TypeError) as error:
        raise RecordError(f"{path}: cannot read the recorded scenario: {error!r}") from None


def read_records(directory: Path) -> list[Record]:
    """Returns a directory's recordings, sorted by name. Raises RecordError if it has none."""
    if not (paths := sorted(directory.glob("*.json.gz"))):
        raise RecordError(f"{directory}: no recorded scenarios (*.json.gz) found")
    return [read_record(path) for path in paths]


@cache
def shared_records() -> tuple[Record, ...]:
    """Returns the recordings in tests/data/twin."""
    return tuple(read_records(DATA))


@dataclass(frozen=True, slots=True)
class Difference:
    step: int
    what: str
    """What differs: `answer`, a znode path, `stub 101 t0-1`, `metadata of 101 t0-1`, `children of PATH`, `rest` or
    `steps`.
    """
    theirs: Any
    ours: Any

    def __str__(self) -> str:
        return f"step {self.step}, {self.what}:\n  recorded: {json.dumps(self.theirs)}\n  actual:   {json.dumps(self.ours)}"


Explains = Callable[[Difference], bool]


def differences(record: Record, ours: list[Entry]) -> list[Difference]:
    """Returns all differences. At a step where Kafka never settled, the only requirement is that the replay settles."""
    found: list[Difference] = []
    for number, (recorded, actual) in enumerate(zip(record.log, ours, strict=False)):
        if actual.get("restless"):
            return [*found, Difference(number, "rest", not recorded.get("restless"), False)]
        if recorded.get("restless"):
            return found
        found += _differences(number, recorded, actual)
    if len(ours) < len(record.log):
        found.append(Difference(len(ours), "steps", len(record.log), len(ours)))
    return found


def compare(record: Record, ours: list[Entry], explained: Explains = lambda difference: False) -> list[Difference]:
    """Returns the unexplained differences of the first step that has any."""
    unexplained = [difference for difference in differences(record, ours) if not explained(difference)]
    return [difference for difference in unexplained if difference.step == unexplained[0].step]


def _differences(number: int, recorded: Entry, actual: Entry) -> Iterator[Difference]:
    if recorded["ans"] != actual["ans"]:
        yield Difference(number, "answer", recorded["ans"], actual["ans"])
    yield from _compare_keys(number, "children of {}", recorded["nodes"], actual["nodes"])
    yield from _compare_keys(number, "{}", recorded["znodes"], actual["znodes"])
    for stub in sorted({*recorded["got"], *actual["got"]}):
        got = [_by_partition(entry["got"].get(stub, [])) for entry in (recorded, actual)]
        yield from _compare_keys(number, f"stub {stub} {{}}", *got)
        cache = [_without_controller_epoch(entry["cache"].get(stub, {})) for entry in (recorded, actual)]
        yield from _compare_keys(number, f"metadata of {stub} {{}}", *cache)


def _compare_keys(number: int, what: str, recorded: dict[str, Any], actual: dict[str, Any]) -> Iterator[Difference]:
    for key in sorted({*recorded, *actual}):
        if recorded.get(key) != actual.get(key):
            yield Difference(number, what.format(key), recorded.get(key), actual.get(key))


def _by_partition(got: list[list[Any]]) -> dict[str, list[Any]]:
    """Groups entries by partition, because order matters only within one partition on one stub."""
    found: dict[str, list[Any]] = {}
    for kind, topic, partition, state in got:
        found.setdefault(f"{topic}-{partition}", []).append([kind, state])
    return found


def _without_controller_epoch(cache: dict[str, Any]) -> dict[str, Any]:
    return {partition: {**state, "ce": 0} for partition, state in cache.items()}
