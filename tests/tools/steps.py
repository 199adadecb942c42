"""A pytest plugin that splits a tier into two steps, so that no ZooKeeper session expires because of another test.

`-m "not sessions"` selects the tests that keep a core busy: those marked `jvm` and `simulated`, and the unit tests. With
`--dist loadgroup`, one worker starts with the tests of Spark and another with the remaining `jvm` tests, so two Kafka
clusters never run at once. The simulated tests fill the workers' remaining time.
`-m sessions` selects the rest. These tests use real ZooKeeper sessions and mostly wait, so many workers can share two cores.
"""

from __future__ import annotations

import math
from collections import Counter
from pathlib import Path

import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.infra.jvm.java import JAVA_VARIABLE

pytest_plugins = ["tests.tools.garbage"]

DURATIONS = Path(__file__).parents[1] / "data" / "durations.tsv"
"""Seconds, group and file for the slow tier. Long files start first, so that the workers finish together."""
JVM, SIMULATED, SESSIONS = "jvm", "simulated", "sessions"
JVM_FIXTURES = frozenset({"kafka_release", "shared_kafka_release", "spark", "spark_cluster", "hdfs"})
SPARK_FOLDERS = ("tests/integration/reports/", "tests/integration/spark/")
WITHOUT_SERVERS = ("tests/unit/", "tests/meta/")
GROUP = pytest.StashKey[str]()


def group_of(item: pytest.Item) -> str:
    """A marker on a test overrides that of its file. A test that nothing classifies is in `sessions`, which is safe."""
    if item.nodeid.startswith(WITHOUT_SERVERS):
        return SIMULATED
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
    used = [value for value in parameters if isinstance(value, backends.Backend)]
    fixtures = getattr(item, "fixturenames", ())
    if JVM_FIXTURES.intersection(fixtures) or any(backend.requirement == "kafka" for backend in used):
        return JVM
    if marked := [mark.name for mark in item.iter_markers() if mark.name in (JVM, SIMULATED, SESSIONS)]:
        return JVM if JVM in marked else SESSIONS if SESSIONS in marked else SIMULATED
    if used == [backends.simulated()] or "browser" in fixtures:
        return SIMULATED
    return SESSIONS


def worker_group(item: pytest.Item) -> str:
    """The tests with the same result run one after another on one worker."""
    if item.stash[GROUP] != JVM:
        return item.path.stem
    return "spark" if item.nodeid.startswith(SPARK_FOLDERS) else JVM


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--store-durations", type=Path, metavar="FILE", help="record each file's duration in this table")


def pytest_configure(config: pytest.Config) -> None:
    if (path := config.option.store_durations) and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Recorder(path))


@pytest.hookimpl(tryfirst=True)  # before `-m` selects, and before xdist reads its marker
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        group = item.stash[GROUP] = group_of(item)
        item.add_marker(group)
        item.add_marker(pytest.mark.xdist_group(worker_group(item)))
        item.user_properties.append(("group", group))
    if hasattr(config, "workerinput"):
        known = read_durations(DURATIONS)

        def expected_s(item: pytest.Item) -> float:
            group = item.stash[GROUP]
            return math.inf if group == JVM else known[group, item.nodeid.partition("::")[0]]

        items.sort(key=expected_s, reverse=True)


@pytest.fixture(autouse=True)
def simulated_tests_start_no_server(request: pytest.FixtureRequest) -> None:
    """Makes a test fail at once if it is marked `simulated` but needs a real ZooKeeper."""
    if request.node.stash[GROUP] == SIMULATED and not request.node.nodeid.startswith(WITHOUT_SERVERS):
        request.getfixturevalue("monkeypatch").setenv(JAVA_VARIABLE, "/mark-this-test-sessions-or-jvm")


def read_durations(path: Path) -> Counter[tuple[str, str]]:
    rows = [line.split("\t") for line in path.read_text().splitlines()] if path.exists() else []
    return Counter({(group, file): float(seconds) for seconds, group, file in rows})


class Recorder:
    """Replaces the durations of the files that ran, and keeps the others."""

    def __init__(self, path: Path) -> None:
        self._path, self._seconds = path, Counter[tuple[str, str]]()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if group := dict(report.user_properties).get("group"):  # the report of a crashed worker has none
            self._seconds[group, report.nodeid.partition("::")[0]] += report.duration

    def pytest_sessionfinish(self) -> None:
        merged = Counter({**read_durations(self._path), **self._seconds})
        self._path.write_text("".join(f"{s:.0f}\t{group}\t{file}\n" for (group, file), s in merged.most_common()))
