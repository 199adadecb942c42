"""Run directories, which stay readable even if the writing process is killed.

These keys of run.json (docs/4-internals/formats.md) need an explanation:

- `selectors`, `assignment`: the plugins used, after command-line overrides.
- `defaults`: the campaign's keys whose defaults depend on the release. A replay uses them where the file omits the key.
- `plugin_versions`: for each third-party plugin: distribution and version, else `__version__`, else the file's SHA-256.
- `versions`: has `kafka` only on the `kafka` backend, and `kafka_digest` only for the user's jars or an image.
- `system`: the `[system]` table; `env` has names only, since values may be secret. It has `ports`, `templates`,
  `template_directory`, `kill_mode` and the actual `user` only if they are set.
- `campaign.notes`: what has no effect in the campaign's files; absent if empty.
- `campaign.named`: the number of `seeds` in the file, and `entries` for the plugins, invariants and limits that the user
  named, each with `kind`, `names` and `may_be_unused`; absent if there are none. Since 21, the kind `module` is for a
  module of `--plugin`, and `threshold` for `choices_differed`.
- `campaign.may_be_unused`: that key of `[thresholds]`; absent if empty.
- `campaign.choices`: the seed's option of each `[vary]` group; absent without `[vary]`.
- `thresholds`: every key of `[thresholds]`; an unset limit is null.
- `invariants`: the campaign's `[[invariants]]` with all parameters.
- `schedule`: lets `replay` detect a changed `schedule.jsonl`.
- `committed`, `commit_url`, `job_url`, `pipeline`: the commit's time and page, and the CI job's page and build id; null
  if unknown.
- `branch`, `ancestors`: absent without a commit. `branch` is null if unknown. `ancestors` has the first 10 digits of
  the 200 nearest ancestors, separated by spaces, and is empty if git knows none.
- `edited`: true if a tracked file differed from `commit` outside CI, and otherwise absent.
- `plan`: from `campaign run`, or with `by_pytest` from pytest. All shards share `batch` and `total`; `runs` is this
  shard's share of `campaigns[campaign]`.
- `started`, `ended`: UTC; campaign, run id and `started` identify a run across copies.
- `start`: the origin of run times, as wall-clock and monotonic nanoseconds.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.operations import FILE_NAME
from kcontroller_chaos.history.upgrade import SCHEMA, NewerSchemaError, legacy_invariants, upgrade_document
from pytest_kcontroller.errors import UsageError, writing
from pytest_kcontroller.runtime.atomic_files import write_atomically
from pytest_kcontroller.runtime.platforms import file_name
from pytest_kcontroller.runtime.real import RunStart
from pytest_kcontroller.utils import file_kinds, paths


@dataclass(frozen=True, slots=True)
class RunDirectory:
    path: Path

    @classmethod
    def create(
        cls,
        out: Path,
        campaign: Mapping[str, Any],
        seed: int,
        start: RunStart,
        *,
        backend: str,
        text: str = "",
        times: RunStart | None = None,
        **facts: Any,
    ) -> RunDirectory:
        """Creates `out/<campaign>/<run-id>/` with the campaign file `text` and a run.json whose verdict is `unknown`.

        History times count from `times`, which defaults to `start`. `facts` are further keys of run.json
        (docs/4-internals/formats.md).
        """
        document = new_run_document(campaign, seed, start, backend=backend, times=times, **facts)
        run = cls.reserve(out, document)
        with writing(run.campaign):
            run.campaign.write_text(text, encoding="utf-8", newline="\n")
        run.write_run(document | {"run": run.path.name})
        return run

    @classmethod
    def reserve(cls, out: Path, document: Mapping[str, Any]) -> RunDirectory:
        """Creates the empty directories for the run with this run.json. A name that is taken gets a numeric suffix."""
        base = out / file_name(document["campaign"]["name"])
        try:
            base.mkdir(parents=True, exist_ok=True)
            run = cls(_create_unique(base, document["run"]))
            for part in ("history", "logs", "zookeeper"):
                (run.path / part).mkdir()
        except OSError as error:
            raise UsageError(f"cannot create a run directory: {error.strerror}", where=str(base)) from None
        return run

    @classmethod
    def open(cls, path: Path) -> RunDirectory:
        """Opens a run directory. Raises UsageError if run.json is missing or unreadable, or has a newer schema."""
        run = cls(path)
        with file_kinds.expecting(path, "a run directory", file_kinds.RUN):
            run.read_run()
        return run

    def read_run(self) -> dict[str, Any]:
        if not probe_path(self.path / "run.json"):
            raise UsageError("not a run directory: it has no run.json", where=str(self.path))
        return read_document(self.path / "run.json")

    def recorded_invariants(self) -> tuple[str, ...] | None:
        """The names of the invariants that the run was checked with; None if it has no intact record of them.

        Raises NewerSchemaError."""
        try:
            entries = read_document(self.path / "verdicts.json")["invariants"]
            names = tuple(str(entry["name"]) for entry in entries)
        except NewerSchemaError:
            raise
        except UsageError, KeyError, TypeError:
            names = ()
        return names or legacy_invariants(self.path)

    def write_run(self, value: Mapping[str, Any]) -> None:
        write_json(self.path / "run.json", value)

    def end(self, wall_ns: int, verdict: str, **facts: Any) -> None:
        """Records the end in run.json, atomically. `wall_ns` is the start plus elapsed time, to ignore clock steps."""
        self.write_run({**self.read_run(), **facts, "ended": utc_timestamp(wall_ns), "verdict": verdict})

    @property
    def start(self) -> RunStart:
        """The instant that run times count from."""
        return RunStart.decode(self.read_run()["start"])

    @property
    def campaign(self) -> Path:
        return self.path / "campaign.toml"

    @property
    def history(self) -> Path:
        return self.path / "history"

    @property
    def zookeeper(self) -> Path:
        return self.path / "zookeeper"

    @property
    def operations(self) -> Path:
        return self.path / FILE_NAME

    @property
    def schedule(self) -> Path:
        return self.path / "schedule.jsonl"


def new_run_document(
    campaign: Mapping[str, Any], seed: int, start: RunStart, *, backend: str, times: RunStart | None, **facts: Any
) -> dict[str, Any]:
    """Returns the run.json of a run that has not ended. See `RunDirectory.create` for the arguments."""
    began = utc_timestamp(start.wall_ns)
    return {
        "schema": SCHEMA,
        "run": f"{began[:19].replace('-', '').replace(':', '')}-seed-{seed}",
        "campaign": dict(campaign),
        "seed": seed,
        "backend": backend,
        "controllers": 0,
        "selectors": {},
        "assignment": "striped",
        "mutant": None,
        "noop_fault": None,
        "plugins": [],
        "plugin_versions": {},
        "zookeeper_image": None,
        "defaults": {},
        "thresholds": {},
        "expected": [],
        "versions": {},
        "commit": None,
        **facts,
        "started": began,
        "ended": None,
        "verdict": "unknown",
        "start": (times or start).encode(),
    }


def probe_path(path: Path, test: Callable[[Path], bool] = paths.exists) -> bool:
    """Returns `test(path)`. Raises UsageError if a parent directory is inaccessible or a name is too long."""
    try:
        return test(path)
    except OSError as error:
        raise UsageError(f"cannot be read: {error.strerror}", where=str(path)) from None


def read_document(path: Path) -> dict[str, Any]:
    """Reads a run.json, verdicts.json or timeline.json, upgraded to the current format. Raises UsageError."""
    return upgrade_document(read_json(path), path)


def read_json(path: Path) -> dict[str, Any]:
    """Reads a JSON object from a file. Raises UsageError if the file is unreadable or holds anything else."""
    try:
        value = json.loads(path.read_text(encoding="utf-8"))
    except OSError as error:
        raise UsageError(f"cannot be read: {error.strerror}", where=str(path)) from None
    except UnicodeDecodeError:
        raise UsageError("cannot be read: it is not UTF-8 text", where=str(path)) from None
    except (ValueError, RecursionError) as error:
        raise UsageError(f"cannot be read: it is not valid JSON: {error}", where=str(path)) from None
    if not isinstance(value, dict):
        raise UsageError("is not a JSON object", where=str(path))
    return value


def write_json(path: Path, value: Mapping[str, Any]) -> None:
    """Writes the file atomically."""
    with writing(path), write_atomically(path) as file:
        file.write(json.dumps(value, indent=1).encode() + b"\n")


def _create_unique(base: Path, stem: str) -> Path:
    number = 1
    while True:
        path = base / (stem if number == 1 else f"{stem}-{number}")
        try:
            path.mkdir()
        except FileExistsError:
            number += 1
        else:
            return path


def utc_timestamp(wall_ns: int) -> str:
    return datetime.fromtimestamp(wall_ns / 1e9, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
