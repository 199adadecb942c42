"""The files of a store, and the commit protocol that makes kills and concurrent writers safe without locks.

A write has a unique id, which starts the name of each of its files. It takes these steps:

1. Spark writes the data files into `staging/ID/`. The list of their final paths is written next to them.
2. The data files move to `rows/campaign=X/day=D/`. Readers ignore them, because no commit file lists them.
3. The list moves to `commits/ID.json`. This one rename adds all the runs.
4. `staging/ID/` is removed.

On a local disk, each of the first three steps is synced before the next, so a power failure is no worse than a kill.
"""

import json
import re
import secrets
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import PurePosixPath

from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.file_kinds import is_incidental
from pytest_kcontroller.utils.text import json_or_none

FORMAT = 1
ABANDONED_AFTER = timedelta(days=7)
"""The age at which an uncommitted write is taken to be dead."""
PARTITION_COLUMNS = ("partition_campaign", "partition_day")
"""The columns by which Spark partitions the staged files. Their values must be valid in a directory name as they are."""

_MARKER = "kcontroller-store-v"
_TIME = "%Y%m%dT%H%M%S.%fZ"
_ID = r"\d{8}T\d{6}\.\d{6}Z-[0-9a-f]{16}"
DATA_FILE = re.compile(rf"rows/campaign=[\w.-]+/day=[\w-]+/(?P<id>{_ID})-\d+\.parquet")


def _timestamp(age: timedelta) -> str:
    return (datetime.now(UTC) - age).strftime(_TIME)  # noqa: TID251 - a report never runs in simulated time


def new_write_id(age: timedelta = timedelta()) -> str:
    """Returns a unique id. Ids sort by time."""
    return f"{_timestamp(age)}-{secrets.token_hex(8)}"


@dataclass(frozen=True, slots=True)
class Layout:
    """`root` is the one directory in the store. Its name holds the format, so creating a store is one atomic step."""

    root: Location

    @classmethod
    def open(cls, store: Location, *, create: bool) -> Layout:
        """Raises UsageError unless `store` is a store of this format or, with `create`, is empty or does not exist."""
        hint = "pass --store a store, or a new or empty directory"
        exists = store.exists()
        if exists and not store.is_dir():
            raise UsageError("this is not a directory", where=str(store), hint=hint)
        names = [entry.name for entry in store.list() if not is_incidental(entry.name)] if exists else []
        formats = [int(found[1]) for name in names if (found := re.fullmatch(rf"{_MARKER}(\d+)", name))]
        if (newest := max(formats, default=FORMAT)) > FORMAT:
            what = f"this store has format {newest}, but this version reads only up to format {FORMAT}"
            raise UsageError(what, where=str(store), hint="upgrade pytest-kcontroller")
        layout = cls(store / f"{_MARKER}{FORMAT}")
        if FORMAT in formats:
            return layout
        if names:
            what = f"this directory is not a report store, and is not empty ({', '.join(names[:3])})"
            raise UsageError(what, where=str(store), hint=hint)
        if not create:
            raise UsageError("there is no report store here", where=str(store), hint="pass runs as well, to create it")
        layout.root.mkdirs()
        _sync(Location.of(parent) for parent in (layout.root.local.resolve().parents if layout.root.local else ()))
        return layout

    def committed_files(self) -> list[str]:
        """The data files of all commits, relative to `root`. Raises UsageError for a missing file or a corrupt commit."""
        # Listing in the order of the writer's steps ensures that a data file's staging directory or commit is seen.
        present = self._data_files()
        staged = self._names("staging")
        commits = [name.removesuffix(".json") for name in self._names("commits") if re.fullmatch(rf"{_ID}\.json", name)]
        files = [file for write_id in commits for file in self._read_commit(write_id)]
        for file in sorted(set(files) - present.keys()):
            if not (self.root / file).exists():
                raise self.damaged(file, "is missing")
        accounted = {*staged, *commits}
        for file, write_id in present.items():
            if write_id not in accounted and (self.root / file).exists():
                raise self.damaged(_commit_file(write_id), "is missing")
        return files

    def staged_data(self, write_id: str) -> Location:
        """Where Spark writes the files for `commit`."""
        return self.root / f"staging/{write_id}/data"

    def commit(self, write_id: str) -> list[str]:
        """Adds the staged files to the store, and returns them relative to `root`."""
        data = self.staged_data(write_id)
        moves = {
            f"rows/campaign={_value(campaign)}/day={_value(day)}/{write_id}-{number}.parquet": part
            for campaign in _partitions(data)
            for day in _partitions(campaign)
            for number, part in enumerate(file for file in day.list() if file.name.endswith(".parquet"))
        }
        if moves:
            pending = self._pending(write_id)
            pending.write_bytes(json.dumps({"files": list(moves)}, indent=1).encode() + b"\n")
            _sync([*moves.values(), pending, pending.parent.parent, self.root])
            for file, part in moves.items():
                self._move(part, file)
            _sync(self.root / str(parent) for file in moves for parent in PurePosixPath(file).parents)
            self._move(pending, _commit_file(write_id))
            _sync([self.root / "commits", self.root])
        data.parent.delete()
        return list(moves)

    def discard(self, write_id: str) -> None:
        """Removes what an unfinished write has left. If it has committed, its data stays."""
        # From here on, a writer that is still alive can neither commit nor move another file.
        self.staged_data(write_id).delete()
        self._pending(write_id).delete()
        if not (self.root / _commit_file(write_id)).exists():
            for file, writer in self._data_files().items():
                if writer == write_id:
                    (self.root / file).delete()
        self.staged_data(write_id).parent.delete()

    def discard_abandoned(self) -> None:
        oldest = _timestamp(ABANDONED_AFTER)
        for name in self._names("staging"):
            if re.fullmatch(_ID, name) and name < oldest:
                self.discard(name)

    def damaged(self, file: str, problem: str) -> UsageError:
        """The error for a data or commit file."""
        write_id = re.findall(_ID, file)[0]
        hint = f"restore the file, or drop the runs of its write: delete the store's files named {write_id}*"
        return UsageError(f"this file of the report store {problem}", where=str(self.root / file), hint=hint)

    def _pending(self, write_id: str) -> Location:
        return self.root / f"staging/{write_id}/commit.json"

    def _move(self, source: Location, file: str) -> None:
        target = self.root / file
        target.parent.mkdirs()
        source.rename(target)

    def _names(self, directory: str) -> list[str]:
        at = self.root / directory
        return [entry.name for entry in at.list()] if at.exists() else []

    def _data_files(self) -> dict[str, str]:
        """Every data file, committed or not, with the id of its write."""
        rows = self.root / "rows"
        files = (
            f"rows/{campaign.name}/{day.name}/{file.name}"
            for campaign in (_partitions(rows) if rows.exists() else ())
            for day in _partitions(campaign)
            for file in day.list()
        )
        return {file: found["id"] for file in files if (found := DATA_FILE.fullmatch(file))}

    def _read_commit(self, write_id: str) -> list[str]:
        document = json_or_none((self.root / _commit_file(write_id)).read_bytes())
        match document:
            case {"files": [*files]} if files and all(DATA_FILE.fullmatch(str(file)) for file in files):
                return [str(file) for file in files]
            case _:
                raise self.damaged(_commit_file(write_id), "is corrupt")


def _sync(locations: Iterable[Location]) -> None:
    for location in dict.fromkeys(locations):
        location.sync()


def _commit_file(write_id: str) -> str:
    return f"commits/{write_id}.json"


def _partitions(directory: Location) -> Sequence[Location]:
    return [entry for entry in directory.list() if "=" in entry.name and not entry.name.startswith(".")]


def _value(partition: Location) -> str:
    return partition.name.partition("=")[2]
