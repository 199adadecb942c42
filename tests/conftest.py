"""Shared by all tests. Fixtures of one topic belong into its test file."""

from __future__ import annotations

import shutil
import signal
from collections.abc import Iterator
from typing import Any

import pytest
from hypothesis import settings

from kcontroller_chaos.backends import Backend
from pytest_kcontroller.infra.cache import CACHE_VARIABLE, cache_directory
from tests.tools.required import not_here

pytest_plugins = ["pytester"]

# How long an example takes says how busy the machine is: speed is measured in benchmarks/.
settings.register_profile("kcontroller", deadline=None)
settings.load_profile("kcontroller")

# A suite in the background of a shell has SIGINT ignored, and so would have what its tests start and interrupt.
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

KEPT = str(cache_directory() or "")
BROWSERS = ("chromium", "chromium-browser", "google-chrome")
SLOW_FIXTURES = frozenset({"browser", "in_containers", "kafka_release", "zookeeper_image"})
"""Fixtures that need more than Python and Java."""


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Marks a test `slow` if it needs Docker, a Kafka release or a browser."""
    for item in items:
        parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
        on_slow_backend = any(isinstance(value, Backend) and value.requirement for value in parameters)
        if on_slow_backend or SLOW_FIXTURES.intersection(getattr(item, "fixturenames", ())):
            item.add_marker(pytest.mark.slow)


@pytest.fixture
def pytester(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    """It has a home of its own, where each JVM would write its classes anew: that takes as long as ten starts."""
    monkeypatch.setenv(CACHE_VARIABLE, KEPT)
    return pytester


@pytest.fixture(scope="module")  # while it is open no other event loop runs in this process
def browser() -> Iterator[Any]:
    program = next((found for name in BROWSERS if (found := shutil.which(name))), None)
    if program is None:
        not_here("chromium", f"none of {', '.join(BROWSERS)} is on the path")
    sync_api = pytest.importorskip("playwright.sync_api")
    with sync_api.sync_playwright() as playwright:
        started = playwright.chromium.launch(executable_path=program, args=["--no-sandbox"])
        yield started
        started.close()
