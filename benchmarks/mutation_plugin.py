"""The pytest plugin of verdict_mutations.py. It selects tests, and logs their results and the probes that they reach.

The tests' subprocesses import it too, so its state is in the environment, and it does not import pytest.
"""

from __future__ import annotations

import functools
import json
import os
import resource
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest

DIRECTORY_VARIABLE = "MUTATION_DIRECTORY"
RUNNING_VARIABLE = "MUTATION_RUNNING"
REQUEST = "request.json"
LOG = "log.jsonl"
MEMORY_LIMIT = 6 << 30
"""Bytes. A mutation can turn a loop that allocates into an endless one."""

_directory = Path(os.environ.get(DIRECTORY_VARIABLE, ""))


def reached(number: int) -> bool:
    """The probe. Always true."""
    if running := os.environ.get(RUNNING_VARIABLE):
        _log_once("reached", running, number)
    return True


@functools.cache
def _log_once(kind: str, test: str, value: float) -> None:
    line = json.dumps([kind, test, value]) + "\n"
    os.write(_log_descriptor(), line.encode())


@functools.cache
def _log_descriptor() -> int:
    """Stays open, because some tests run as a user who cannot open the log."""
    return os.open(_directory / LOG, os.O_WRONLY | os.O_APPEND)


def file_of(test: str) -> str:
    return test.partition("::")[0]


def pytest_configure() -> None:
    _log_descriptor()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_LIMIT, MEMORY_LIMIT))
    if limit_s := json.loads((_directory / REQUEST).read_text())["limit_s"]:
        resource.setrlimit(resource.RLIMIT_CPU, (limit_s, limit_s + 1))


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if selected := set(json.loads((_directory / REQUEST).read_text())["selected"]):
        items[:] = [test for test in items if test.nodeid in selected]


def pytest_collectstart(collector: pytest.Collector) -> None:
    os.environ[RUNNING_VARIABLE] = file_of(collector.nodeid)


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if report.failed:
        _log_once("failed", report.nodeid, 0)


def pytest_runtest_logstart(nodeid: str) -> None:
    """Tests can share a fixture, so what the setup reaches counts for the whole file."""
    os.environ[RUNNING_VARIABLE] = file_of(nodeid)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    os.environ[RUNNING_VARIABLE] = report.nodeid
    _log_once(report.outcome, report.nodeid, report.duration)
