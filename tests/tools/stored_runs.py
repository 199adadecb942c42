"""The stored runs of tests/data/stored_runs, and the description of a format that pins it to its schema number.

python -m tests.tools.stored_runs          # stores a run and the description of the current, unreleased schema
python -m tests.tools.stored_runs 0.5.0    # derives the description of a release's schema from its code in git
"""

import contextlib
import json
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.upgrade import SCHEMA
from pytest_kcontroller.cli import main
from tests.tools import declared_format

DATA = Path(__file__).parents[1] / "data" / "stored_runs"
LEGACY = DATA / "schema-1-release-0.1.0"
CURRENT = DATA / f"schema-{SCHEMA}"
FORMAT = DATA / f"schema-{SCHEMA}.txt"
RUNS = sorted(path.parent for path in DATA.glob("*/run.json"))
RELEASED_SCHEMAS = {
    "0.1.0": 1,
    "0.2.0": 2,
    "0.3.0": 4,
    "0.4.0": 6,
    "0.5.0": 8,
    "0.6.0": 10,
    "0.7.0": 12,
    "0.8.0": 13,
    "0.9.0": 14,
    "1.0.0": 14,
    "1.1.0": 16,
    "1.1.1": 16,
    "1.2.0": 18,
    "1.2.1": 18,
    "1.3.0": 18,
    "2.0.0": 20,
    "2.1.0": 21,
}
RELEASED_VERDICTS = {
    "0.3.0": {"KAFKA-7128": "violated", "explore": "held", "records": "held", "smoke": "held"},
    "0.4.0": dict.fromkeys(("drain", "durable", "explore", "records"), "held")
    | dict.fromkeys(("KAFKA-3143", "kazoo-election", "zombie"), "violated"),
    "0.5.0": {
        "KAFKA-3143": "violated",
        "explore": "held",
        "kazoo-election": "violated",
        "records": "held",
        "smoke": "held",
    },
    "0.6.0": dict.fromkeys(("explore", "kazoo-ensemble", "many-topics", "records", "smoke"), "held")
    | {"KAFKA-14140": "violated"},
    "0.7.0": dict.fromkeys(("controlled", "judged", "noted", "plugins"), "held")
    | dict.fromkeys(("declined", "own-rules", "strict"), "violated"),
    "0.8.0": dict.fromkeys(("controlled", "plugins", "triggered"), "held")
    | dict.fromkeys(("accepted", "ranked", "strict"), "violated"),
    "0.9.0": dict.fromkeys(("everywhere", "flagged.undone", "restarted"), "held")
    | dict.fromkeys(("flagged", "sited", "tolerated"), "violated"),
    "1.0.0": {"item": "violated", "priced": "violated", "racked": "held", "rejected": "held", "rejoining": "unknown"},
    "1.1.1": {"rejoining": "unknown", "served": "held"} | dict.fromkeys(("item", "priced", "stalled"), "violated"),
    "1.2.0": {"fallback": "held", "flushing": "unknown", "patient": "held"}
    | dict.fromkeys(("KEPT-REPLICAS", "finds", "item", "overrun", "priced"), "violated"),
    "1.2.1": dict.fromkeys(("bystander", "defaults", "handover", "single", "unplaced"), "held")
    | dict.fromkeys(("explore", "retiring", "twice"), "violated"),
    "1.3.0": dict.fromkeys(("lenient", "real", "sigterm", "spread", "ties", "uncalled", "unspread"), "held")
    | dict.fromkeys(("explore", "known", "raising"), "violated"),
    "2.0.0": dict.fromkeys(("dropped", "health", "rejected", "slow", "turns", "unused"), "held")
    | dict.fromkeys(("explore", "gate", "known"), "violated"),
    "2.1.0": dict.fromkeys(("dropped", "health", "rejected", "slow", "turns", "unused"), "held")
    | dict.fromkeys(("explore", "gate", "known", "shipping"), "violated"),
}
"""The archive of a release has one complete run in each of these folders, named CAMPAIGN or CAMPAIGN.VARIANT.

The archives of 0.4.0 and 0.6.0 also have `election.py`, the program of their kazoo runs. That of 0.4.0 has a recording in
`conformance`, and its `zombie` run has a shrunk campaign and a regression test. `smoke` of 0.6.0 has chosen plugins.
That of 0.7.0 has `team_rules.py`, the plugin of `own-rules`, and that of 0.8.0 has `team_ranks.py`, the plugin of `ranked`.
`controlled` ran on Kafka's brokers. `declined`, `accepted` and `tolerated` have an `[[expected]]` entry.
That of 0.9.0 has `team_rules.py`, the plugin of `sited`, and `client.py`, the `command` workload of `restarted`. In both
runs of `flagged`, `--selector` replaces the file's `all`: with `noop`, and in `flagged.undone` with the default selector.
That of 1.0.0 has `team_rules.py`, the plugin of `priced`, and `relay.py`, the `command` workload of `rejoining`. `priced`
ran on processes, `rejoining` on Kafka's brokers, and `item` as a pytest item. The same holds for that of 1.1.1.
In that of 1.2.0, `flushing` takes the place of `rejoining`. `finds` and `KEPT-REPLICAS` come from `hunt --only-plugins`,
and `finds` has a shrunk campaign and a regression test.
In that of 1.2.1, `retiring` ran on processes with the plugin `team_rules.py`, and `single` on Kafka's brokers.
That of 1.3.0 has the plugin `team.py`. `lenient` and `ties` depend on that release's defaults, and `sigterm`, `unspread`
and `known` use former names. `real` ran on processes, and `explore` has a shrunk campaign and a regression test.
That of 2.0.0 also has a `team.py` and such an `explore`. `rejected` and `dropped` have a fault on Produce whose target
names a partition, and `slow` delays clients. `gate` misses a threshold. `health` ran on processes, with a health check.
That of 2.1.0 has the same campaigns, and `shipping`, in which the consumer `shipping.py` skips a record on Kafka 4.
"""

_FREE_FORM = (
    "evidence",
    "witness",
    "parameters",
    "versions",
    "plugin_versions",
    "selectors",
    "figures",
    "clients",
    "waived",
)


def unpacked(version: str, directory: Path, data: Path = DATA) -> Path:
    """Extracts the archive of a release from the folder `data`."""
    with tarfile.open(data / f"release-{version}.tar.xz") as members:
        members.extractall(directory)
    return directory


def new_run(directory: Path) -> Path:
    """Runs the campaign of the stored runs in `directory`."""
    shutil.copy(DATA / "schema-1-release-0.2.0" / "campaign.toml", directory / "stored.toml")
    with contextlib.chdir(directory):
        assert main(["campaign", "run", "stored.toml", "--backend", "sim", "--mutant", "KAFKA-3143"]) == 1
    (run,) = directory.glob("runs/stored/*")
    return run


def sample_of(schema: int) -> Path:
    """The stored run of a schema. For schema 2 it is that of 0.2.0, which wrote the number 1."""
    return {1: LEGACY, 2: DATA / "schema-1-release-0.2.0"}.get(schema, DATA / f"schema-{schema}")


def description_of(schema: int) -> Path:
    return DATA / f"schema-{schema}.txt"


def stored_events(run: Path) -> list[dict[str, Any]]:
    """The lines of a run's history as they were written."""
    files = sorted((run / "history").glob("*.jsonl"))
    return [json.loads(line) for file in files for line in file.read_text().splitlines()]


def format_of(run: Path) -> list[str]:
    """The description of the current format: what the code declares, and the files and keys of `run`."""
    return sorted({*declared_format.lines(), *_contents(run)})


def _contents(run: Path) -> Iterator[str]:
    for file in (*run.glob("*.*"), *run.glob("history/*")):
        yield "file " + re.sub(r"node-[\d.]+", "node-N.", str(file.relative_to(run)))
    for name in ("run.json", "verdicts.json", "timeline.json"):
        yield from key_paths(json.loads((run / name).read_text()), f"{name} ")
    for line in (run / "schedule.jsonl").read_text().splitlines():
        yield from key_paths(json.loads(line), "schedule.jsonl ")
    for event in stored_events(run):
        if field := {"zk.tree": "partitions", "zk.txn": "ops"}.get(event["kind"]):
            yield from key_paths(event.get(field), f"history {event['kind']} {field}")


def key_paths(value: Any, path: str = "") -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from key_paths(item, path)
    elif isinstance(value, dict):
        for key, item in value.items():
            yield f"{path}.{key}"
            if key not in _FREE_FORM:
                yield from key_paths(item, f"{path}.{key}")


def _describe(schema: int, lines: Iterable[str]) -> None:
    description_of(schema).write_text("".join(f"{line}\n" for line in sorted(set(lines))))


def _describe_release(version: str) -> None:
    from benchmarks.revisions import ROOT, commit_of, environment_of  # tests do not need the benchmarks

    schema = RELEASED_SCHEMAS[version]
    with tempfile.TemporaryDirectory() as tree:
        archive = subprocess.check_output(["git", "-C", ROOT, "archive", commit_of(version)])
        subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
        command = [sys.executable, "-P", declared_format.__file__]
        declared = subprocess.check_output(command, cwd=tree, env=environment_of(Path(tree)), text=True)
    _describe(schema, [*declared.splitlines(), *_contents(sample_of(schema))])


def _store_current() -> None:
    if SCHEMA in RELEASED_SCHEMAS.values():
        sys.exit(f"schema {SCHEMA} is released: raise SCHEMA in history/upgrade.py first")
    with tempfile.TemporaryDirectory() as scratch:
        made = new_run(Path(scratch))
        shutil.rmtree(CURRENT, ignore_errors=True)
        shutil.copytree(made, CURRENT, ignore=shutil.ignore_patterns("logs", "zookeeper"))
    _describe(SCHEMA, format_of(CURRENT))


if __name__ == "__main__":
    for release in sys.argv[1:]:
        _describe_release(release)
    if not sys.argv[1:]:
        _store_current()
