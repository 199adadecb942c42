"""Configuration and fixtures for all tests. A fixture for one topic belongs in its test file."""

from __future__ import annotations

import os
import shutil
import signal
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

from kcontroller_chaos.backends import Backend
from kcontroller_chaos.runner.provenance import COMMIT_VARIABLE, MARKERS
from pytest_kcontroller.infra.cache import CACHE_VARIABLE, cache_directory
from pytest_kcontroller.infra.timing import scaled
from tests.tools.exhaustive import names_of, read_entries
from tests.tools.required import skip_or_fail

pytest_plugins = ["pytester", "tests.tools.kafka_sources", "tests.tools.notes", "tests.tools.steps"]
pytest.register_assert_rewrite(
    "tests.integration.fixtures.cluster.records_scenarios",
    "tests.tools.elections",
    "tests.tools.node_programs",
    "tests.tools.record_checks",
    "tests.tools.zookeeper_storm",
)

# Every run tries the same examples. A deadline or the check for slow generation would only measure the machine's load.
settings.register_profile("kcontroller", deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("kcontroller")

# A shell's background job ignores SIGINT, and so would the processes that tests interrupt.
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# The runs of tests must not record the CI job that executes the tests.
for variable in (COMMIT_VARIABLE, *MARKERS):
    os.environ.pop(variable, None)

CACHE_DIRECTORY = str(cache_directory() or "")
BROWSERS = ("chromium", "chromium-browser", "google-chrome")
SLOW_FIXTURES = frozenset({"browser", "in_containers", "kafka_release", "shared_kafka_release", "zookeeper_image"})
"""Fixtures that need more than Python and Java."""
EXHAUSTIVE = frozenset(read_entries())


@pytest.hookimpl(tryfirst=True)  # before pytest-timeout reads its option
def pytest_configure(config: pytest.Config) -> None:
    if config.option.timeout is None:
        config.option.timeout = scaled(float(config.getini("timeout")))


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Marks a test `slow` if it needs Docker, a Kafka release or a browser, and marks the `exhaustive` ones."""
    for item in items:
        parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
        on_slow_backend = any(isinstance(value, Backend) and value.requirement for value in parameters)
        if on_slow_backend or SLOW_FIXTURES.intersection(getattr(item, "fixturenames", ())):
            item.add_marker(pytest.mark.slow)
        if EXHAUSTIVE & names_of(item.nodeid) and item.get_closest_marker("slow"):
            item.add_marker(pytest.mark.exhaustive)


@pytest.fixture
def pytester(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    # In pytester's own HOME each JVM would rebuild the class cache, at the cost of ten starts.
    monkeypatch.setenv(CACHE_VARIABLE, CACHE_DIRECTORY)
    # pytest-asyncio warns while a session is configured, which in this process would be the outer session's warning.
    monkeypatch.setattr(pytester, "inline_run", partial(pytester.inline_run, "-pno:asyncio"))
    return pytester


@pytest.fixture(scope="module")  # no other event loop can run while Playwright is open
def browser() -> Iterator[Any]:
    program = next((found for name in BROWSERS if (found := shutil.which(name))), None)
    if program is None:
        skip_or_fail("chromium", f"none of {', '.join(BROWSERS)} is on the path")
    sync_api = pytest.importorskip("playwright.sync_api")
    with sync_api.sync_playwright() as playwright:
        started = playwright.chromium.launch(executable_path=program, args=["--no-sandbox"])
        yield started
        started.close()
