"""Saves the runs that come back from Spark's workers on the driver, as run directories or as rows."""

import secrets
from collections import Counter
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from kcontroller_chaos.history.rundir import RunDirectory
from kcontroller_chaos.history.shard_summary import SUFFIX, SummaryWriter
from kcontroller_chaos.runner.provenance import provenance
from kcontroller_chaos.search import RunSummary
from kcontroller_reports.spark.task import is_row, write_files
from pytest_kcontroller.errors import UsageError


class Output:
    """With `pack`, it writes one shard summary for each `out`. `close` completes them and adds their paths to `written`."""

    def __init__(self, pack: bool, written: list[Path]) -> None:
        self._pack = pack
        self._written = written
        self._writers: dict[Path, SummaryWriter] = {}
        self._names = Counter[str]()
        self._stack = ExitStack()

    def save(self, summary: RunSummary, files: Mapping[str, bytes]) -> RunSummary:
        """Saves one entry of `task.Result.runs`, and returns the summary for the caller."""
        run = {**(summary.run_json or {}), **provenance()}
        if files:
            directory = RunDirectory.reserve(summary.spec.out, run)
            write_files(directory.path, files)
            directory.write_run(run | {"run": directory.path.name})  # last, because it makes the directory a run
            return replace(summary, directory=directory.path, run_json=None)
        if self._pack and is_row(summary):
            self._names[run["run"]] += 1
            if (number := self._names[run["run"]]) > 1:  # the same seed in the same second, as in a comparison
                run["run"] += f"-{number}"
            writer = self._writer(summary.spec.out, stamp=run["run"].partition("-")[0])
            writer.add(f"{run['campaign']['name']}/{run['run']}", run, summary.details or {})
        return replace(summary, run_json=run)

    def close(self) -> None:
        self._stack.close()
        self._written += [writer.path for writer in self._writers.values() if writer.count]

    def _writer(self, out: Path, stamp: str) -> SummaryWriter:
        if out not in self._writers:
            name = f"spark-{stamp}-{secrets.token_hex(4)}{SUFFIX}"
            try:
                out.mkdir(parents=True, exist_ok=True)
                self._writers[out] = self._stack.enter_context(SummaryWriter(out / name))
            except OSError as error:
                raise UsageError(f"cannot create a shard summary: {error.strerror}", where=str(out)) from None
        return self._writers[out]
