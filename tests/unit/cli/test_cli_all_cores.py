"""How many jobs `hunt` and `campaign run` use by default, and that their results do not depend on the number."""

import sys
from collections.abc import Generator, Iterable
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from types import SimpleNamespace
from typing import Any

import psutil
import pytest

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import Hunt, RunSpec, RunSummary
from pytest_kcontroller.cli.campaigns import spreading
from pytest_kcontroller.cli.campaigns.batch import Batch

SPEC = RunSpec(campaign="", file="c.toml", backend="sim")


def specs(count: int) -> list[RunSpec]:
    return [replace(SPEC, seed=seed) for seed in range(1, count + 1)]


@dataclass
class Timed:
    """Says that each run took `seconds`."""

    seconds: float
    jobs: int = 1
    seeds: list[int] = field(default_factory=list)

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        for spec in specs:
            self.seeds.append(spec.seed)
            yield RunSummary(spec=spec, verdict=Outcome.HELD, seconds=self.seconds)


@dataclass
class Shuffled:
    """Finishes the seeds in this order. Seeds 2 and 3 violate."""

    order: tuple[int, ...]
    error: BaseException | None = None

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        started = {spec.seed: spec for spec in specs}
        for seed in self.order:
            verdict = Outcome.VIOLATED if seed in (2, 3) else Outcome.HELD
            yield RunSummary(spec=started[seed], verdict=verdict, output=f"printed in {seed}\n")
        if self.error is not None:
            raise self.error


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Eight cores. Returns the memory."""
    memory = SimpleNamespace(available=2**50)
    monkeypatch.delenv("PYTEST_XDIST_WORKER_COUNT", raising=False)
    monkeypatch.setattr(spreading, "usable_cpus", lambda: 8)
    monkeypatch.setattr(spreading, "memory_quota", lambda: 2**50)
    for debugger in ("pdb", "pydevd"):
        monkeypatch.delitem(sys.modules, debugger, raising=False)
    monkeypatch.setattr(psutil, "virtual_memory", lambda: memory)
    return memory


def jobs_for(runs: int, seconds: float, max_seconds: float = 3600) -> int:
    first = Timed(seconds)
    workers: Any = Timed(seconds)
    list(spreading.SpreadingExecutor(first, workers, runs, max_seconds, start_s=1).run(specs(runs)))
    assert first.seeds + workers.seeds == list(range(1, runs + 1))
    return int(workers.jobs) if workers.seeds else 0


@pytest.mark.usefixtures("machine")
@pytest.mark.parametrize(
    ("runs", "seconds", "max_seconds", "jobs"),
    [(100, 1, 3600, 8), (4, 60, 3600, 3), (2, 60, 3600, 0), (20, 0.1, 3600, 0), (100, 1, 3, 0), (100, 1, 7, 4)],
)
def test_workers_start_only_for_enough_work(runs: int, seconds: float, max_seconds: float, jobs: int) -> None:
    assert jobs_for(runs, seconds, max_seconds) == jobs


def test_no_worker_starts_without_free_memory(machine: SimpleNamespace) -> None:
    machine.available = 2**20
    assert jobs_for(10, 60) == 0


@pytest.mark.usefixtures("machine")
def test_no_worker_starts_beyond_the_memory_of_a_container(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(spreading, "memory_quota", lambda: 2 * psutil.Process().memory_info().rss)
    assert jobs_for(10, 60) == 0


@pytest.mark.usefixtures("machine")
def test_the_runs_stay_in_a_process_that_is_being_debugged(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pdb", SimpleNamespace())
    assert jobs_for(10, 60) == 0


@pytest.mark.usefixtures("machine")
def test_workers_of_xdist_share_the_cores(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTEST_XDIST_WORKER_COUNT", "4")
    assert jobs_for(10, 60) == 2


@pytest.mark.parametrize("order", [(1, 2, 3, 4), (4, 3, 2, 1), (3, 1, 4, 2)])
def test_hunt_finds_the_first_violating_seed(order: tuple[int, ...]) -> None:
    hunt = Hunt(SPEC)
    hunt.search(Shuffled(order), max_seconds=None, max_runs=4)
    assert [run.spec.seed for run in hunt.failures] == [2]
    assert (hunt.counts, hunt.next_seed) == ({"held": 1, "violated": 1}, 3)


@pytest.mark.parametrize("error", [None, KeyboardInterrupt()], ids=["time limit", "Ctrl-C"])
def test_stopped_hunt_reports_a_violation_after_an_unfinished_seed(error: BaseException | None) -> None:
    hunt = Hunt(SPEC)
    with pytest.raises(KeyboardInterrupt) if error else nullcontext():
        hunt.search(Shuffled((3, 1), error), max_seconds=None, max_runs=4)
    assert ([run.spec.seed for run in hunt.failures], hunt.next_seed) == ([3], 2)


@pytest.mark.parametrize("order", [(4, 3, 2, 1), (3, 1, 4, 2), (4, 1, 3)])
def test_runs_and_their_output_are_printed_in_order(order: tuple[int, ...], capsys: pytest.CaptureFixture[str]) -> None:
    Batch(specs(4), lambda _: nullcontext(Shuffled(order))).execute()
    lines = capsys.readouterr().out.splitlines()
    starts = [line.partition(":")[0] for line in lines if line.startswith(("printed", "c seed"))]
    assert starts == [line for seed in sorted(order) for line in (f"printed in {seed}", f"c seed {seed}")]
