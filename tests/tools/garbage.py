"""A pytest plugin that reduces the time that the suite spends in Python's garbage collector."""

import gc
from collections.abc import Generator

import pytest

from tests.tools.steps import GROUP, SIMULATED

THRESHOLDS = (50_000, 10, 10)
"""For simulated tests, which allocate many short-lived objects. Other tests keep Python's defaults, so that the warning
about a leaked socket appears near the test that leaked it.
"""


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Modules and collected tests live until the end of the session, so no collection needs to scan them."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    before = gc.get_threshold()
    if item.stash[GROUP] == SIMULATED:
        gc.set_threshold(*THRESHOLDS)
    try:
        return (yield)
    finally:
        gc.set_threshold(*before)
