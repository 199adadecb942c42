"""A pytest plugin that splits the suite into two steps, so that no ZooKeeper session expires because of another test.

`-m "not sessions"` selects the tests that keep a core busy: those marked `jvm` and `simulated`, and the unit tests. With
`--dist loadgroup`, one worker starts with the tests of Spark and another with the remaining `jvm` tests, so two Kafka
clusters never run at once. The simulated tests fill the workers' remaining time.
`-m sessions` selects the rest. These tests use real ZooKeeper sessions and mostly wait, so many workers can share two cores.
"""

from collections import Counter
from collections.abc import Generator

import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.fixtures.cluster.backend_choice import chosen_by
from pytest_kcontroller.infra.jvm.java import JAVA_VARIABLE

pytest_plugins = ["tests.tools.garbage"]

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
    chooses_sim = chosen_by(item).get("backend") == backends.simulated().name
    if chooses_sim or used == [backends.simulated()] or "browser" in fixtures:
        return SIMULATED
    return SESSIONS


def worker_group(item: pytest.Item) -> str:
    """The tests with the same result run one after another on one worker."""
    if item.stash[GROUP] != JVM:
        return item.path.stem
    return "spark" if item.nodeid.startswith(SPARK_FOLDERS) else JVM


def start_long_files_first(items: list[pytest.Item]) -> None:
    """Lets the workers finish together. A file is long if a test raises its timeout, or if many tests are slow."""
    with_timeout = {item.path for item in items if item.get_closest_marker("timeout")}
    slow_tests = Counter(item.path for item in items if item.get_closest_marker("slow"))

    def priority(item: pytest.Item) -> tuple[int, ...]:
        if item.stash[GROUP] == JVM:
            return (1,)  # these keep their order, because the files of a folder share a Spark session
        return (0, item.path in with_timeout, slow_tests[item.path])

    items.sort(key=priority, reverse=True)


@pytest.hookimpl(wrapper=True)  # marks before `-m` selects, and before xdist reads its marker
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None]:
    for item in items:
        item.stash[GROUP] = group_of(item)
        item.add_marker(item.stash[GROUP])
        item.add_marker(pytest.mark.xdist_group(worker_group(item)))
    yield
    if hasattr(config, "workerinput"):
        start_long_files_first(items)


@pytest.fixture(autouse=True)
def simulated_tests_start_no_server(request: pytest.FixtureRequest) -> None:
    """Makes a test fail at once if it is marked `simulated` but needs a real ZooKeeper."""
    if request.node.stash[GROUP] == SIMULATED and not request.node.nodeid.startswith(WITHOUT_SERVERS):
        request.getfixturevalue("monkeypatch").setenv(JAVA_VARIABLE, "/mark-this-test-sessions-or-jvm")
