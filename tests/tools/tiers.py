"""A pytest plugin that completes the markers of the three test tiers (CONTRIBUTING.md, Test tiers).

Authors write `slow` and `exhaustive`. The other tests in `testpaths` get the marker `fast`, and a plain `pytest` in the
root runs only those. With a path, `-m`, `-k` or `--last-failed`, pytest selects as usual.
A test that no tier would run fails, with the reason.
"""

from collections.abc import Generator

import pytest

from kcontroller_chaos.backends import Backend
from pytest_kcontroller.fixtures.cluster.backend_choice import chosen_by
from pytest_kcontroller.fixtures.cluster.marker import backends_of

SLOW_FIXTURES = frozenset({"browser", "in_containers", "kafka_release", "shared_kafka_release", "zookeeper_image"})
"""Fixtures that need more than Python and Java."""
CI_BACKEND = "process"
IN_NO_TIER = pytest.StashKey[str]()


def slow(*values):
    """A case of a parametrized test that `make test` omits."""
    return pytest.param(*values, marks=pytest.mark.slow)


def exhaustive(*values):
    """A case of a parametrized test that only `.ci/run --all` runs."""
    return pytest.param(*values, marks=pytest.mark.exhaustive)


def exhaustive_except(values, *in_ci):
    """The cases of a test with one parameter. Every CI run has those in `in_ci`."""
    unknown = [value for value in in_ci if value not in values]
    assert not unknown, f"these are not among the test's cases: {unknown}"
    return [value if value in in_ci else exhaustive(value) for value in values]


def exhaustive_except_every(step, values):
    """The cases of a test with one parameter. Every CI run has the first, and then one in `step`."""
    return [exhaustive(value) if index % step else value for index, value in enumerate(values)]


def needs_a_tool(item: pytest.Item) -> bool:
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
    on_slow_backend = any(isinstance(value, Backend) and value.requirement for value in parameters)
    return on_slow_backend or not SLOW_FIXTURES.isdisjoint(getattr(item, "fixturenames", ()))


def why_in_no_tier(item: pytest.Item, fast_folders: tuple[str, ...]) -> str:
    """Returns "" if `make test`, `make test-jvm` or `make test-sessions` selects the test."""
    if CI_BACKEND not in backends_of(item) and "backend" not in chosen_by(item):
        return f"`backends` deselects it on {CI_BACKEND}; write `backend`, which runs it"
    if item.get_closest_marker("fast") and not item.nodeid.startswith(fast_folders):
        return "`make test` does not search its folder; remove the marker `fast`"
    if item.get_closest_marker("sessions") and item.nodeid.startswith("tests/unit/"):
        return "the step `sessions` does not search tests/unit; move it to tests/integration"
    return ""


def pytest_configure(config: pytest.Config) -> None:
    has_selection = config.option.markexpr or config.option.keyword or config.getoption("lf", False)
    if config.args_source == config.ArgsSource.TESTPATHS and not has_selection:
        config.option.markexpr = "fast"


def pytest_terminal_summary(terminalreporter, config: pytest.Config) -> None:
    if config.args_source == config.ArgsSource.TESTPATHS:
        folders = ", ".join(config.args)
        terminalreporter.line(f"only {folders} were searched; `pytest tests` has the whole suite")


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    fast_folders = tuple(f"{folder}/" for folder in config.getini("testpaths"))
    for item in items:
        if reason := why_in_no_tier(item, fast_folders):
            item.stash[IN_NO_TIER] = reason
        if needs_a_tool(item) or item.get_closest_marker("exhaustive"):
            item.add_marker(pytest.mark.slow)
        elif item.nodeid.startswith(fast_folders) and not item.get_closest_marker("slow"):
            item.add_marker(pytest.mark.fast)


@pytest.hookimpl(wrapper=True, specname="pytest_collection_modifyitems")
def pytest_keep_tests_in_no_tier(items: list[pytest.Item]) -> Generator[None]:
    """An error during collection would lose its message under xdist, so these tests stay and fail."""
    collected = list(items)
    yield
    items += [item for item in collected if IN_NO_TIER in item.stash and item not in items]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if IN_NO_TIER in item.stash:
        pytest.fail(f"this test belongs to no tier: {item.stash[IN_NO_TIER]}", pytrace=False)
