"""A try of `shrink` stops once it has violated the invariant, and the result is that of whole runs."""

from collections.abc import Generator, Iterable
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec, RunSummary, Shrink, StoredRun, run

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

INVARIANT = "dead-brokers-leave-isr"
CAMPAIGN = """
[campaign]
name = "long"
duration_s = 60

[cluster]
nodes = 3
session_timeout_ms = 1000

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3

[[faults]]
id = "cause"
kind = "kill"
target = "controller"
at_s = 1
duration_s = 3

[[faults]]
id = "late"
kind = "latency"
target = "others"
at_s = 50
duration_s = 1
"""


class Recording(InProcessExecutor):
    def __init__(self) -> None:
        super().__init__()
        self.runs: list[RunSummary] = []

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        for summary in super().run(map(self.changed, specs)):
            self.runs.append(summary)
            yield summary

    def changed(self, spec: RunSpec) -> RunSpec:
        return spec


class WholeRuns(Recording):
    def changed(self, spec: RunSpec) -> RunSpec:
        return replace(spec, stop_at_violation=None)


@pytest.fixture(scope="module")
def stored(tmp_path_factory: pytest.TempPathFactory) -> StoredRun:
    out = tmp_path_factory.mktemp("runs")
    spec = RunSpec(campaign=CAMPAIGN, backend="sim", mutant="KAFKA-3143", out=out)
    (failed,) = run(spec, executor=InProcessExecutor())
    assert isinstance(failed.directory, Path)
    return StoredRun.load(failed.directory, out=out)


def minimized(stored: StoredRun, executor: Recording) -> Shrink:
    shrink = Shrink(stored)
    shrink.minimize(executor, keep=False)
    assert shrink.invariant == INVARIANT
    return shrink


@pytest.mark.exhaustive
def test_early_ends_give_the_result_of_whole_runs(stored: StoredRun) -> None:
    early = Recording()
    whole = WholeRuns()
    shrink = minimized(stored, early)
    expected = minimized(stored, whole)

    assert [action.id for action in shrink.actions] == ["cause"]
    assert (shrink.schedule, shrink.attempts) == (expected.schedule, expected.attempts)
    assert early.runs[0].simulated_us < 30_000_000 < whole.runs[0].simulated_us


def test_run_without_the_violation_is_unchanged(stored: StoredRun) -> None:
    spec = replace(stored.spec, mutant=None, keep=False)
    watched, plain = InProcessExecutor().run([replace(spec, stop_at_violation=INVARIANT), spec])
    assert watched.verdict == "held"
    assert (watched.details, watched.callbacks) == (plain.details, plain.callbacks)


def test_campaign_with_known_failures_runs_to_the_end(stored: StoredRun) -> None:
    known = '\n[[expected]]\ninvariant = "leader-in-isr"\nreason = "known"\nuntil = 2999-01-01\n'
    executor = Recording()
    minimized(replace(stored, spec=replace(stored.spec, campaign=CAMPAIGN + known)), executor)
    assert {summary.spec.stop_at_violation for summary in executor.runs} == {None}


class Excusing(Recording):
    """Any schedule seems to violate the invariant in a run that ends early."""

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        for spec in specs:
            if spec.stop_at_violation and self.runs:
                yield replace(self.runs[0], spec=spec)
            else:
                yield from super().run([spec])


@pytest.mark.exhaustive
def test_result_that_a_whole_run_refutes_is_shrunk_again(stored: StoredRun) -> None:
    shrink = minimized(stored, Excusing())
    assert [action.id for action in shrink.actions] == ["cause"]
