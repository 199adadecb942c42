"""Runs collected tests in a fork of the pytest process, which spares each mutation the imports and the collection."""

from __future__ import annotations

import json
import math
import os
import resource
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise
from typing import IO

import pytest
from mutation_switches import Switches

MEMORY_LIMIT = 6 << 30
"""Bytes. A mutation can turn a loop that allocates into an endless one."""


@dataclass
class Outcome:
    test: str
    status: str
    """passed, skipped, failed, or endless if the test reached its CPU limit."""
    cpu_s: float
    reached: list[int]
    imported: list[str]


def run_forked(limits_s: Mapping[pytest.Item, float], switches: Switches, budget_s: float = math.inf) -> list[Outcome]:
    """Runs tests, each with its CPU limit, until one fails or `budget_s` CPU seconds are used."""
    with tempfile.TemporaryFile("w+") as log:
        if (child := os.fork()) == 0:
            try:
                os.setpgid(0, 0)
                resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_LIMIT, MEMORY_LIMIT))
                _Child(switches, log).run(limits_s, budget_s)
                os._exit(0)
            finally:
                traceback.print_exc()
                os._exit(1)
        try:
            exit_code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        finally:
            with suppress(ProcessLookupError):
                os.killpg(child, signal.SIGKILL)  # a test may leave subprocesses behind
        log.seek(0)
        outcomes = [Outcome(**json.loads(line)) for line in log]
    if exit_code != 0 and (unfinished := list(limits_s)[len(outcomes) :]):
        status = "endless" if exit_code == -signal.SIGPROF else "failed"
        outcomes.append(Outcome(unfinished[0].nodeid, status, 0, [], []))
    return outcomes


def cpu_time() -> float:
    """Seconds of this process and its finished children."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


class _Child:
    def __init__(self, switches: Switches, log: IO[str]) -> None:
        self.switches = switches
        self.log = log
        self.status = "passed"

    def run(self, limits_s: Mapping[pytest.Item, float], budget_s: float) -> None:
        next(iter(limits_s)).config.pluginmanager.register(self)
        self.switches.take_reached()
        for item, following in pairwise([*limits_s, None]):
            assert item is not None
            self.status = "passed"
            module_count = len(sys.modules)
            started_s = cpu_time()
            signal.setitimer(signal.ITIMER_PROF, limits_s[item])
            item.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
            imported = list(sys.modules)[module_count:]
            outcome = Outcome(item.nodeid, self.status, cpu_time() - started_s, self.switches.take_reached(), imported)
            print(json.dumps(vars(outcome)), file=self.log, flush=True)
            if self.status == "failed" or cpu_time() > budget_s:
                return

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self.status = report.outcome

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self) -> tuple[str, str, str]:
        """Prints no progress."""
        return "", "", ""
