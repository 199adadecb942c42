"""Runs in different threads of one process do not affect each other."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.catalogue.loading import MUTANTS
from kcontroller_chaos.search.variables import environment
from pytest_kcontroller.controller.probe import tracing
from pytest_kcontroller.infra.timing import scaled, unscaled
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.seams import counts, installed

pytestmark = pytest.mark.simulated


def run(spec: search.RunSpec) -> search.RunSummary:
    return search.run(spec, executor=search.InProcessExecutor())[0]


def outcome(summary: search.RunSummary) -> tuple[object, ...]:
    return summary.verdict, summary.callbacks, summary.mutant_calls, summary.coverage


@pytest.mark.slow
def test_simultaneous_runs_equal_separate_ones() -> None:
    clean = search.RunSpec.from_file("builtin:zombie", backend="sim", keep=False)
    specs = [clean, replace(clean, mutant="KAFKA-6082")]
    alone = [run(spec) for spec in specs]
    assert [summary.verdict for summary in alone] == ["held", "violated"]
    with ThreadPoolExecutor() as threads:
        assert [*map(outcome, threads.map(run, specs))] == [*map(outcome, alone)]


def test_mutant_and_trace_stay_in_their_thread() -> None:
    clean = search.RunSpec.from_file("builtin:zombie", backend="sim", keep=False)
    mutant = load_plugins((MUTANTS,)).mutant("KAFKA-6082")
    with installed(mutant), tracing(lambda: 0) as steps, ThreadPoolExecutor() as threads:
        assert threads.submit(run, clean).result().verdict == "held"
        assert (counts(), steps) == ({}, [])
        assert run(clean).verdict == "violated"


def test_simulation_leaves_other_threads_scaled(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KC_TIMEOUT_SCALE", "3")
    with unscaled(), ThreadPoolExecutor() as threads:
        assert (scaled(1), threads.submit(scaled, 1).result()) == (1, 3)
    assert scaled(1) == 3


def test_only_runs_with_equal_variables_overlap() -> None:
    entering = threading.Event()

    def read(variables: dict[str, str]) -> str | None:
        entering.set()
        with environment(variables):
            return os.environ.get("COLOUR_OF_RUN")

    with ThreadPoolExecutor() as threads:
        with environment({"COLOUR_OF_RUN": "red"}):
            assert threads.submit(read, {"COLOUR_OF_RUN": "red"}).result() == "red"
            assert read({"COLOUR_OF_RUN": "nested"}) == "nested"
            entering.clear()
            other = threads.submit(read, {})
            entering.wait()
            assert os.environ["COLOUR_OF_RUN"] == "red"
        assert other.result() is None
