"""One task of `SparkExecutor`, as it runs on a Spark worker.

The runs execute in a child process, so a plugin that crashes or hangs gives the same error as locally and Spark does not
retry it. The child is kept for the next task, and dies with Spark's Python process.
"""

import socket
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from kcontroller_chaos.history.rundir import RunDirectory
from kcontroller_chaos.history.shard_summary import has_passed
from kcontroller_chaos.search import LocalExecutor, RunSpec, RunSummary
from kcontroller_chaos.search.executor import reproduce_hint
from kcontroller_chaos.search.variables import environment
from pytest_kcontroller.errors import KControllerError
from pytest_kcontroller.infra.supervision.directories import new_directory, session_directory
from pytest_kcontroller.infra.supervision.supervisor import remove
from pytest_kcontroller.plugin.importing import PATH_VARIABLE, ROOT_VARIABLE


@dataclass(slots=True)
class Result:
    """What a task returns. It stops at the first run that raises."""

    host: str
    runs: list[tuple[RunSummary, dict[str, bytes]]] = field(default_factory=list)
    """For each finished spec, in order: its summary with `run_json`, and the other files of a run that keeps them."""
    error: tuple[type[KControllerError], str] | None = None
    """The class and message of the error of the next spec."""


@dataclass(slots=True)
class _Child:
    """The child process, and the directory with the local plugins that it imports."""

    executor: LocalExecutor = field(default_factory=LocalExecutor)
    files: Mapping[str, bytes] = field(default_factory=dict)
    directory: Path | None = None

    def plugin_directory(self, files: Mapping[str, bytes]) -> Path:
        if self.directory is None or files != self.files:
            self.executor.close()
            if self.directory is not None:
                remove([str(self.directory)])
                self.directory = None
            directory = new_directory(Path(tempfile.gettempdir()))
            write_files(directory, files)
            self.directory = directory
            self.files = files
        return self.directory


_child = _Child()


def run(specs: Sequence[str], plugin_files: Mapping[str, bytes], env: Mapping[str, str], pack: bool) -> Result:
    """Runs the specs, which are JSON. With `pack`, a run that can be a row returns no files."""
    plugins = str(_child.plugin_directory(plugin_files))
    result = Result(socket.gethostname())
    with session_directory() as out, environment(env):
        for spec in map(RunSpec.from_json, specs):
            local = replace(spec, out=out, env={**spec.env, PATH_VARIABLE: plugins, ROOT_VARIABLE: plugins})
            try:
                (summary,) = _child.executor.run([local])
            except KControllerError as error:  # the driver adds a command that works there
                result.error = type(error), str(error).removesuffix(reproduce_hint(local))
                break
            files: dict[str, bytes] = {}
            if (directory := summary.directory) is not None:
                summary = replace(summary, directory=None, run_json=RunDirectory(directory).read_run())
                if not (pack and is_row(summary)):
                    paths = (path for path in directory.rglob("*") if path.is_file() and path.name != "run.json")
                    files = {str(path.relative_to(directory)): path.read_bytes() for path in paths}
            result.runs.append((replace(summary, spec=spec), files))
    return result


def is_row(summary: RunSummary) -> bool:
    """Whether a row of a shard summary has everything that a report needs from the run."""
    return summary.details is not None and has_passed(summary.details) and not (summary.error or summary.details["cut"])


def write_files(directory: Path, files: Mapping[str, bytes]) -> None:
    for name, data in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(data)
