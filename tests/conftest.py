"""Configuration and fixtures for all tests. A fixture for one topic belongs in its test file."""

import os
import signal
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

from kcontroller_chaos.runner.provenance import COMMIT_VARIABLE, MARKERS
from pytest_kcontroller.infra.cache import CACHE_VARIABLE, cache_directory
from pytest_kcontroller.infra.timing import scaled
from tests.tools.browsers import chromium

pytest_plugins = [
    "pytester",
    "tests.tools.kafka_sources",
    "tests.tools.notes",
    "tests.tools.steps",
    "tests.tools.tiers",
]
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

# Options such as `-k` are not meant for the pytest sessions that tests start.
os.environ.pop("PYTEST_ADDOPTS", None)
# Without cached bytecode, each process that a test starts would compile the whole package.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

CACHE_DIRECTORY = str(cache_directory() or "")


@pytest.hookimpl(tryfirst=True)  # before pytest-timeout reads its option
def pytest_configure(config: pytest.Config) -> None:
    if config.option.timeout is None:
        config.option.timeout = scaled(float(config.getini("timeout")))


@pytest.fixture
def pytester(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    # In pytester's own HOME each JVM would rebuild the class cache, at the cost of ten starts.
    monkeypatch.setenv(CACHE_VARIABLE, CACHE_DIRECTORY)
    # pytest-asyncio warns while a session is configured, which in this process would be the outer session's warning.
    monkeypatch.setattr(pytester, "inline_run", partial(pytester.inline_run, "-pno:asyncio"))
    return pytester


@pytest.fixture(scope="module")  # no other event loop can run while Playwright is open
def browser() -> Iterator[Any]:
    with chromium() as started:
        yield started
