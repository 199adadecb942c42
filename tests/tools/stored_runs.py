"""The stored runs of tests/data/stored_runs, and the description of a format that pins it to its schema number.

After raising the schema number, `python -m tests.tools.stored_runs` stores a run and the description of the new format.
"""

from __future__ import annotations

import contextlib
import json
import shutil
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, get_type_hints

from kcontroller_chaos.history import read_history
from kcontroller_chaos.history.upgrade import SCHEMA
from pytest_kcontroller.cli import main
from pytest_kcontroller.model.history.event import Batch, field_names, kinds
from pytest_kcontroller.model.history.fields import COLUMNS

DATA = Path(__file__).parents[1] / "data" / "stored_runs"
LEGACY = DATA / "schema-1-release-0.1.0"
CURRENT = DATA / f"schema-{SCHEMA}"
FORMAT = DATA / f"schema-{SCHEMA}.txt"
RUNS = sorted(path.parent for path in DATA.glob("*/run.json"))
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
}
"""The archive of a release has one complete run of each of these campaigns.

`smoke`, `durable` and `kazoo-election` ran on real processes, and the others on `sim`. The archive of 0.4.0 also has
`election.py`, the program of `kazoo-election`, and a recording in `conformance`. Its `zombie` run has a shrunk campaign
and a regression test.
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
        members.extraction_filter = getattr(tarfile, "data_filter", None)  # new in Python 3.11.4
        members.extractall(directory)
    return directory


def new_run(directory: Path) -> Path:
    """Runs the campaign of the stored runs in `directory`."""
    shutil.copy(DATA / "schema-1-release-0.2.0" / "campaign.toml", directory / "stored.toml")
    with contextlib.chdir(directory):
        assert main(["campaign", "run", "stored.toml", "--backend", "sim", "--mutant", "KAFKA-3143"]) == 1
    (run,) = directory.glob("runs/stored/*")
    return run


def format_of(run: Path) -> list[str]:
    """One line for each declared kind and field of the history, and for each key in the other files of `run`."""
    lines = set(_declarations())
    for name in ("run.json", "verdicts.json", "timeline.json"):
        lines.update(key_paths(json.loads((run / name).read_text()), f"{name} "))
    for line in (run / "schedule.jsonl").read_text().splitlines():
        lines.update(key_paths(json.loads(line), "schedule.jsonl "))
    history = read_history(run / "history")
    for kind, field in (("zk.tree", "partitions"), ("zk.txn", "ops")):
        lines.update(key_paths([event.get(field) for event in history.of(kind)], f"history {kind} {field}"))
    return sorted(lines)


def key_paths(value: Any, path: str = "") -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from key_paths(item, path)
    elif isinstance(value, dict):
        for key, item in value.items():
            yield f"{path}.{key}"
            if key not in _FREE_FORM:
                yield from key_paths(item, f"{path}.{key}")


def _declarations() -> Iterator[str]:
    for kind in kinds():
        if not kind.__module__.startswith(("pytest_kcontroller.", "kcontroller_chaos.")):
            continue  # declared by a test
        hints = get_type_hints(kind)
        fields = {name: hints[name] for name in field_names(kind)}
        if issubclass(kind, Batch):
            fields |= {f"topics.{name}": COLUMNS[name].__origin__ for name in kind.columns}
        yield f"history {kind.kind}"
        for name, hint in fields.items():
            text = hint.__name__ if type(hint) is type else str(hint)
            yield f"history {kind.kind} {name}: {text.replace('collections.abc.', '').replace('typing.', '')}"


if __name__ == "__main__":
    if CURRENT.exists():
        sys.exit(f"{CURRENT} exists: raise SCHEMA, or remove the directory if schema {SCHEMA} is not released yet")
    with tempfile.TemporaryDirectory() as scratch:
        made = new_run(Path(scratch))
        shutil.copytree(made, CURRENT, ignore=shutil.ignore_patterns("logs", "zookeeper"))
        FORMAT.write_text("".join(f"{line}\n" for line in format_of(made)))
