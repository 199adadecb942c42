"""Recordings: a scenario, and what a controller did in it. A recording is a JSON file, usually compressed with gzip.

    {"format": 1, "seed": 1, "stubs": 3, "racks": {"101": "a"}, "system": "kafka-3.9.1",
     "steps": [["create", "t0", [[101, 102]]], ["stop", 101]], "log": [an entry per step]}

The stub brokers are numbered from 101, and `racks` is optional. A recording without `format` has format 1. The steps:

- `create TOPIC [replicas per partition]`, `extend TOPIC [more]`: writes the topic znode;
- `delete TOPIC`: creates the topic's znode under /admin/delete_topics;
- `stop BROKER`, `start BROKER`, `bounce BROKER`: closes, opens or replaces the broker's session;
- `rack BROKER RACK`: bounces the broker into another rack;
- `depose`: deletes /controller;
- `kill`: kills the controller's node, and restarts it when the other node has taken over;
- `elect [[TOPIC, PARTITION]]`: creates /admin/preferred_replica_election;
- `reassign [[TOPIC, PARTITION, replicas]]`: creates /admin/reassign_partitions;
- `move [[TOPIC, PARTITION, replicas]]`, `cancel [[TOPIC, PARTITION]]`: sends AlterPartitionReassignments;
- `unclean TOPIC "true"` or `"false"`: sets `unclean.leader.election.enable`;
- `isr TOPIC PARTITION`: the leader adds all live replicas to the ISR in ZooKeeper, as before Kafka 2.7;
- `alter TOPIC PARTITION`: the leader requests the same with AlterPartition;
- `logdir BROKER`: reports a failed log directory;
- `shutdown BROKER`: sends ControlledShutdown;
- `nothing`.

An entry holds the results of a step, once the controller has settled:

- `ans`: the response if the step is a request, or the name of the error that the step raised;
- `znodes`: path -> every value written to a partition state or topic znode during the step;
- `got`: stub -> the LeaderAndIsr and StopReplica entries that it received, in order;
- `cache`: stub -> partition -> the latest state from UpdateMetadata;
- `nodes`: path -> its children;
- `brokers` (optional): stub -> broker -> its rack, from the latest UpdateMetadata;
- `plan` (optional): partition -> its replicas in /admin/reassign_partitions;
- `exited`: the nodes that are not running, if any;
- `restless`: set in the last entry if the controller never settled.
"""

import gzip
import json
import re
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any

from kcontroller_chaos.conformance.validation import find_problem
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text_files import MIB, decode, parse_json, read_bytes

DATA = Path(__file__).parent / "data"
FORMAT = 1
MAX_BYTES = 32 * MIB
"""The limit of a recording, both compressed and not."""
NO_RESPONSE = "ConnectionClosedError"
"""The `ans` of a request that got no valid response."""
MISMATCHES = "mismatches"
"""The key of an entry's results that contradict ZooKeeper (see `audit`). It is not saved: it fails only that play."""
_SUFFIX = re.compile(r"\.json(\.gz)?$", re.IGNORECASE)
_HINT = "use a recording that `kcontroller conform --against` has saved"

Step = tuple[Any, ...]
Entry = dict[str, Any]
"""A log entry. Stub ids are strings, as in JSON."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Scenario:
    name: str
    stubs: int
    steps: tuple[Step, ...]
    racks: Mapping[str, str] = field(default_factory=dict)
    """The first rack of each stub that has one."""
    seed: int | None = None


@dataclass(frozen=True, slots=True)
class Recording:
    scenario: Scenario
    system: str
    """The controller that was recorded."""
    log: Sequence[Entry]

    @property
    def name(self) -> str:
        return self.scenario.name

    def up_to(self, step: int) -> Recording:
        """Returns the recording without the steps after `step`."""
        scenario = replace(self.scenario, steps=self.scenario.steps[: step + 1])
        return Recording(scenario, self.system, self.log[: step + 1])


def read_recording(path: Path) -> Recording:
    """Raises UsageError."""
    data = read_bytes(path, max_bytes=MAX_BYTES)
    if data.startswith(b"\x1f\x8b"):  # a browser may decompress a download and keep its name
        data = _decompress(data, path)
    value = parse_json(decode(data, path), path)
    version = value.get("format", 1) if isinstance(value, dict) else 1
    if type(version) is int and version > FORMAT:
        what = f"has format {version}, but this version reads only recordings up to format {FORMAT}"
        raise UsageError(what, where=str(path), hint="upgrade pytest-kcontroller")
    if (problem := find_problem(value)) is not None:
        raise UsageError(f"is not a valid recording: {problem}", where=str(path), hint=_HINT)
    scenario = Scenario(
        name=_SUFFIX.sub("", path.name),
        stubs=value["stubs"],
        steps=tuple(tuple(step) for step in value["steps"]),
        racks=value.get("racks", {}),
        seed=value.get("seed"),
    )
    return Recording(scenario, str(value.get("system") or "the recording"), value["log"])


def _decompress(data: bytes, path: Path) -> bytes:
    stream = zlib.decompressobj(wbits=zlib.MAX_WBITS | 16)
    try:
        text = stream.decompress(data, MAX_BYTES)
    except zlib.error as error:
        raise UsageError(f"is damaged: {error}", where=str(path), hint="copy it again, as a binary file") from None
    if not stream.eof:
        problem = f"is larger than the limit of {MAX_BYTES // MIB} MiB" if len(text) == MAX_BYTES else "is incomplete"
        raise UsageError(problem, where=str(path), hint=_HINT)
    return text


def read_recordings(source: Path | None = None, names: Sequence[str] = ()) -> list[Recording]:
    """Reads a directory (default: the built-in recordings) or a file. `names` selects recordings. Raises UsageError."""
    source = source or DATA
    paths = [source]
    if source.is_dir():
        paths = sorted(path for path in source.glob("[!.]*") if _SUFFIX.search(path.name) and not path.is_dir())
    if not paths:
        raise UsageError("no recorded scenarios (*.json.gz) found", where=str(source), hint=_HINT)
    known = [_SUFFIX.sub("", path.name) for path in paths]
    if unknown := [name for name in names if name not in known]:
        raise UsageError(f"there is no recording {unknown[0]!r}", hint=f"use one of {', '.join(known)}")
    return [read_recording(path) for path, name in zip(paths, known, strict=True) if not names or name in names]


@cache
def builtin_recordings() -> tuple[Recording, ...]:
    return tuple(read_recordings())


def save_recording(recording: Recording, directory: Path) -> Path:
    """Writes a new file, whose name gets a number if it is taken. Raises OSError."""
    scenario = recording.scenario
    value = {"seed": scenario.seed, "stubs": scenario.stubs, "racks": scenario.racks, "system": recording.system}
    log = [{key: entry[key] for key in entry if key != MISMATCHES} for entry in recording.log]
    data = json.dumps({"format": FORMAT} | value | {"steps": scenario.steps, "log": log}).encode()
    directory.mkdir(parents=True, exist_ok=True)
    paths = (directory / f"{scenario.name}{f'-{number}' if number > 1 else ''}.json.gz" for number in count(1))
    path = next(path for path in paths if not path.exists())
    with path.open("xb") as file:
        file.write(gzip.compress(data, mtime=0))
    return path
