"""Options for running your own vectors and scenarios.

`--kc-vectors FILE` runs only the vectors in that file. `--kc-scenarios DIR` runs only the recordings in that directory.
"""

from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.conformance.recordings import Recording, builtin_recordings, read_recordings
from pytest_kcontroller.errors import UsageError
from tests.fidelity.evaluation import why_not_run
from tests.fidelity.vectors import Vector, VectorFileError, load, shared
from tests.tools.tiers import exhaustive, slow

VECTORS = pytest.StashKey[list[Vector]]()
SCENARIOS = pytest.StashKey[list[Recording]]()

FAST = ("1006", "1029", "cancellations", "short-failover", "short-moves")
"""The recordings that `make test` runs on the simulator."""
REAL_RECORDS = ("1006", "1029", "cancellations")
"""The recordings that also run with real processes, at several seconds each. `make twin` runs all of them."""
REAL_IN_CI = "cancellations"


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("fidelity", "Fidelity to Kafka's controller")
    group.addoption("--kc-vectors", metavar="FILE", help="run the vectors in this file, in the format of vectors.json")
    group.addoption("--kc-scenarios", metavar="DIR", help="run the recorded scenarios in this directory (*.json.gz)")


def pytest_configure(config: pytest.Config) -> None:
    try:
        if (file := config.getoption("kc_vectors", None)) is not None:
            config.stash[VECTORS] = load(Path(file))
        if (directory := config.getoption("kc_scenarios", None)) is not None:
            config.stash[SCENARIOS] = read_recordings(Path(directory))
    except (VectorFileError, UsageError) as error:
        raise pytest.UsageError(str(error)) from None


def _has_user_input(config: pytest.Config) -> bool:
    return VECTORS in config.stash or SCENARIOS in config.stash


def _vectors(config: pytest.Config) -> list[Vector]:
    return config.stash[VECTORS] if VECTORS in config.stash else [] if _has_user_input(config) else shared()


def _in_its_tier(record: Recording, index: int) -> object:
    """Every CI run has half of the recordings that `make test` omits."""
    if record.name in FAST:
        return record
    return exhaustive(record) if index % 2 else slow(record)


def _simulated(config: pytest.Config) -> list[Recording]:
    return (
        config.stash[SCENARIOS]
        if SCENARIOS in config.stash
        else []
        if _has_user_input(config)
        else [*builtin_recordings()]
    )


def _real(config: pytest.Config) -> list[Recording]:
    records = _simulated(config)
    return records if SCENARIOS in config.stash else [record for record in records if record.name in REAL_RECORDS]


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    names, config = metafunc.fixturenames, metafunc.config
    if "vector" in names:
        run = [vector for vector in _vectors(config) if why_not_run(vector) is None]
        metafunc.parametrize("vector", [pytest.param(vector, id=vector.id) for vector in run])
    if "simulated" in names:
        cases = [_in_its_tier(record, index) for index, record in enumerate(_simulated(config))]
        metafunc.parametrize("simulated", cases, ids=lambda record: record.name)
    if "real" in names:
        cases = [record if record.name == REAL_IN_CI else exhaustive(record) for record in _real(config)]
        metafunc.parametrize("real", cases, ids=lambda record: record.name)


def pytest_itemcollected(item: pytest.Item) -> None:
    """Marks Kafka's scenarios on a real backend. Users copy their conftest.py, and have no marker `slow`."""
    backend = item.config.getoption("--kc-backend") or "sim"
    if item.path.parent.name == "upstream" and backend != "sim":
        item.add_marker(pytest.mark.slow)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if _has_user_input(config):
        config.hook.pytest_deselected(items=[item for item in items if not _is_user_item(item)])
        items[:] = filter(_is_user_item, items)


def _is_user_item(item: pytest.Item) -> bool:
    """Returns True for a test of a vector or scenario. With either option set, these all come from the user's files."""
    parameters = getattr(getattr(item, "callspec", None), "params", {})
    return any(isinstance(value, Vector | Recording) for value in parameters.values())


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    if VECTORS not in config.stash:
        return
    skipped = [(vector, reason) for vector in _vectors(config) if (reason := why_not_run(vector)) is not None]
    if skipped:
        terminalreporter.section("vectors that were not run")
        for vector, reason in skipped:
            terminalreporter.line(f"{vector.id}: {reason}")
