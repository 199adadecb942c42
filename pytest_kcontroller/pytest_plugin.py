"""The pytest plugin. Loaded in every pytest run where this distribution is installed: it imports the standard library and
pytest only, and everything else inside the fixtures and items that need it."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Generator
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING

import pytest

from kcontroller_chaos.backends import backend
from pytest_kcontroller.fixtures.campaigns import items as campaign_items
from pytest_kcontroller.fixtures.campaigns import marker as campaign_marker
from pytest_kcontroller.fixtures.campaigns.marker import _kc_campaign, khistory
from pytest_kcontroller.fixtures.campaigns.run import HELD, NOT_KEPT
from pytest_kcontroller.fixtures.cluster import marker
from pytest_kcontroller.fixtures.definitions.brokers import kafka_release, kc_stub_brokers
from pytest_kcontroller.fixtures.definitions.clusters import (
    _kc_pool,
    _kc_simulation,
    chaos,
    clusters_key,
    kcluster,
    kcluster_class,
    kcluster_module,
    kcontroller,
)
from pytest_kcontroller.fixtures.definitions.common import _kc_image, _kc_loop, kc_settings
from pytest_kcontroller.fixtures.definitions.proxies import _kc_proxy_server, toxiproxy, zk_proxy
from pytest_kcontroller.fixtures.definitions.systems import kc_system
from pytest_kcontroller.fixtures.definitions.zookeeper import (
    _kc_failed_starts,
    _kc_zookeeper_ensemble,
    _kc_zookeeper_run_wide,
    _kc_zookeeper_server,
    zk,
    zookeeper,
)
from pytest_kcontroller.fixtures.forks import exit_forked_child
from pytest_kcontroller.fixtures.options import TIMEOUT_SCALE_VARIABLE, KcSettings, add_options, given, read_settings
from pytest_kcontroller.fixtures.stash import failed_key, fixtures_of, leaks_key, logs_key
from pytest_kcontroller.infra.zookeeper import ZOOKEEPER_KINDS

if TYPE_CHECKING:
    from pytest_kcontroller.fixtures.cluster.base import ClusterHandle
    from pytest_kcontroller.fixtures.leaks import Before

MARKERS = (
    f"kcontroller({', '.join(f'{name}={value}' for name, value in marker.NAMES.items())}): what kcluster "
    "is made of, and the backends that the test is for (deselected on others)",
    "chaos(campaign, seeds=...): plays this campaign file with each seed, and gives the run to the test in khistory; "
    "collected campaign files have it too",
)

OURS = ("pytest_kcontroller", "kcontroller_chaos", "kcontroller_plugins", contextlib.__name__)
"""Packages whose frames say nothing to whoever made a wrong call; the last is between two of them."""

before_key: pytest.StashKey[Before | None] = pytest.StashKey()
interrupted_key = pytest.StashKey[Path]()
"""Of the session: where the histories and logs of the test are that was interrupted."""
FIXTURES = (
    *marker.CLUSTERS,
    *("kcontroller", "kc_system", "zookeeper", "zk", "zk_proxy", "toxiproxy", "kc_stub_brokers", "kafka_release"),
)
"""Tests with one of these are looked at for what they leave behind. Each is made of `kc_settings`, which a fixture of
a suite's own that has the name is not."""

__all__ = [
    "_kc_campaign",
    "_kc_failed_starts",
    "_kc_image",
    "_kc_loop",
    "_kc_pool",
    "_kc_proxy_server",
    "_kc_simulation",
    "_kc_zookeeper_ensemble",
    "_kc_zookeeper_run_wide",
    "_kc_zookeeper_server",
    "chaos",
    "kafka_release",
    "kc_settings",
    "kc_stub_brokers",
    "kc_system",
    "kcluster",
    "kcluster_class",
    "kcluster_module",
    "kcontroller",
    "khistory",
    "toxiproxy",
    "zk",
    "zk_proxy",
    "zookeeper",
]


def pytest_addoption(parser: pytest.Parser) -> None:
    add_options(parser)


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    for line in MARKERS:
        config.addinivalue_line("markers", line)
    settings = read_settings(config)
    _put_into_environment(config, settings)
    if not (config.option.help or config.option.version):
        campaign_items.choose_files(config, settings)


def _put_into_environment(config: pytest.Config, settings: KcSettings) -> None:
    """Every process that is started reads it there. It ends with the run: another one in this process has its own."""
    said = settings.environment
    said[TIMEOUT_SCALE_VARIABLE] = str(settings.timeout_scale)  # 1, too: the environment may say otherwise
    environment = pytest.MonkeyPatch()
    for name, value in said.items():
        environment.setenv(name, value)
    config.add_cleanup(environment.undo)


@pytest.hookimpl(wrapper=True)
def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> Generator[None, bool | None, bool | None]:
    return campaign_items.ignores(collection_path, config, (yield))


@pytest.hookimpl(wrapper=True)
def pytest_collect_file(
    file_path: Path, parent: pytest.Collector
) -> Generator[None, list[pytest.Collector], list[pytest.Collector]]:
    found = yield
    ours = campaign_items.collect(file_path, parent, alone=not found)
    return found if ours is None else [*found, ours]


def _needs_no_word(error: BaseException) -> tuple[bool, bool]:
    """Whether it needs no word about the cluster (a wrong call), and none about what happened (an invariant has told it)."""
    from pytest_kcontroller.errors import InvariantError, UsageError

    return isinstance(error, UsageError), isinstance(error, InvariantError)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    campaign_marker.parametrize(metafunc)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    marker.deselect(config, items)


@pytest.hookimpl
def pytest_runtest_setup(item: pytest.Item) -> None:
    """After pytest's own, which skips: a test that does not run needs no cluster."""
    item.stash[failed_key] = False  # it may be run again (pytest-rerunfailures)
    marker.check(item)
    campaign_marker.check(item)
    for name, cluster in _clusters(item, also_by="request"):  # which may ask for any
        _begin(name, cluster)


@pytest.hookimpl(wrapper=True, trylast=True, specname="pytest_runtest_setup")
def pytest_runtest_setup_exits_forked_child(item: pytest.Item) -> Generator[None]:
    with exit_forked_child(lambda: _uses_ours(item)):
        yield


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    if (run := item.stash.get(campaign_marker.run_key, None)) is not None:
        run.judge()
    if read_settings(item.config).leaks != "off" and _uses_ours(item):
        from pytest_kcontroller.fixtures.leaks import Before

        item.stash[before_key] = Before.now()
    try:
        with exit_forked_child(lambda: _uses_ours(item)):
            yield
    except (KeyboardInterrupt, pytest.exit.Exception):  # of which there is no report
        _mark_failed(item)
        if (clusters := _clusters(item)) and read_settings(item.config).keep != "never":
            item.config.stash[interrupted_key] = clusters[0][1].directory
        raise


def _uses_ours(item: pytest.Item) -> bool:
    names = fixtures_of(item)
    return "kc_settings" in names and not names.isdisjoint(FIXTURES)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if (directory := config.stash.get(interrupted_key, None)) is not None:
        terminalreporter.write_line(f"kcluster: histories and logs of the test that was interrupted: {directory}")


def _mark_failed(item: pytest.Item) -> None:
    for node in item.listchain():  # a module's cluster asks its module
        node.stash[failed_key] = True


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    try:
        with exit_forked_child(lambda: _uses_ours(item)):
            yield
    finally:
        before, found = item.stash.get(before_key, None), _found_left(item)
        item.stash[before_key] = None  # it may be run again
    how = read_settings(item.config).leaks
    if how != "off" and (before is not None or found):
        from pytest_kcontroller.fixtures.leaks import tell

        tell(item, before, found, how)


def _found_left(item: pytest.Item) -> dict[str, list[str]]:
    """By node id, what is in leaks_key since the last look. A cluster of `kcontroller` ends with its block, in a test."""
    found: dict[str, list[str]] = {}
    for node in item.listchain():
        if left := node.stash.get(leaks_key, []):
            found.setdefault(item.nodeid if isinstance(node, pytest.Session) else node.nodeid, []).extend(left)
            left.clear()
    return found


def _clusters(item: pytest.Item, also_by: str = "") -> list[tuple[str, ClusterHandle]]:
    """Those that are there of its fixtures, the nearest first; of a test with the fixture `also_by` all."""
    names = fixtures_of(item)
    known = [each for node in reversed(item.listchain()) for each in node.stash.get(clusters_key, {}).items()]
    return [(name, each.cluster) for name, each in known if also_by in names or not names.isdisjoint(each.fixtures)]


def _nearest(item: pytest.Item) -> list[tuple[str, ClusterHandle]]:
    """All that the nearest fixture has made: kc_system can be called twice."""
    found = _clusters(item)
    return [each for each in found if each[0].partition(" ")[0] == found[0][0].partition(" ")[0]]


def _begin(name: str, cluster: ClusterHandle) -> None:
    """That of a class or module is whole when a test of it begins, whatever the one before has left."""
    from pytest_kcontroller.errors import KControllerError

    try:
        cluster.begin_test()
    except KControllerError as failed:
        pytest.fail(f"{name}: {failed}", pytrace=False)


def pytest_report_collectionfinish(config: pytest.Config) -> str | None:
    return marker.report_deselected(config)


def pytest_report_header(config: pytest.Config) -> str | None:
    """A server that is named is not that of all tests."""
    if (named := read_settings(config).zookeeper) in ZOOKEEPER_KINDS:
        return None
    return (
        f"kcontroller: {named} is for the fixtures zookeeper, zk and zk_proxy; kcluster, kc_system and campaigns start "
        "their own, since they are judged by its transaction log"
    )


def _again(item: pytest.Item, kept: object) -> tuple[str, str]:
    """The section with the line that runs it again, and where its histories are."""
    from pytest_kcontroller.plugin.manager import shell_command

    settings = read_settings(item.config)
    file, _, names = item.nodeid.partition("::")
    seen_from_here = os.path.relpath(item.config.rootpath / file, item.config.invocation_params.dir)
    variables = backend(settings.backend).chosen
    again = shell_command(["pytest", f"{seen_from_here}::{names}", *given(item.config)], (), variables)
    return "to run it again", f"{again}\nhistories and logs: {NOT_KEPT if settings.keep == 'never' else kept}"


def _sections(item: pytest.Item, cluster: ClusterHandle, failure: BaseException) -> list[tuple[str, str]]:
    """What a failed test shows of its cluster. That it cannot be read must not hide the failure itself."""
    nothing, no_moments = _needs_no_word(failure)
    if nothing:
        return []
    shown = [_again(item, cluster.directory)]
    try:
        return shown if no_moments else [*cluster.last_moments(), *shown]
    except Exception as bad:  # noqa: BLE001
        return [("its history", f"cannot be read: {bad}"), *shown]


def _logs(item: pytest.Item, failure: BaseException) -> list[tuple[str, str]]:
    """Of the servers that it has used beside its cluster."""
    if _needs_no_word(failure)[0]:
        return []
    try:
        return [section for sections in item.stash.get(logs_key, {}).values() for section in sections()]
    except Exception as bad:  # noqa: BLE001
        return [("the logs of its servers", f"cannot be read: {bad}")]


def _begin_with_the_reason(report: pytest.TestReport, failure: BaseException) -> None:
    """The summary at the end has 80 columns, of which the path of an exception's class would take most."""
    from pytest_kcontroller.errors import InvariantError, KControllerError

    crash = getattr(report.longrepr, "reprcrash", None)
    if crash is not None and isinstance(failure, KControllerError | InvariantError):
        crash.message = getattr(failure, "reason", "") or str(failure)


def _end_at_the_call(failure: BaseException) -> None:
    """A wrong call is shown where it is made, from wherever in our code it is refused: its traceback ends there. Of all else
    that is raised, `__tracebackhide__` in the modules of the fixtures hides what is theirs."""
    from pytest_kcontroller.errors import UsageError

    if not isinstance(failure, UsageError):
        return
    last: TracebackType | None = None
    step = failure.__traceback__
    while step is not None:
        if str(step.tb_frame.f_globals.get("__name__")).partition(".")[0] not in OURS:
            last = step
        step = step.tb_next
    if last is not None:
        last.tb_next = None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    if call.excinfo is not None and not item.config.getoption("fulltrace", False):  # -p no:terminal has none
        _end_at_the_call(call.excinfo.value)
    report = yield
    if report.failed:
        _mark_failed(item)
        if call.excinfo is not None:
            _begin_with_the_reason(report, call.excinfo.value)
            for name, cluster in _nearest(item):
                named = _sections(item, cluster, call.excinfo.value)
                report.sections += [(f"{name}: {title}", text) for title, text in named]
            if (run := item.stash.get(campaign_marker.run_key, None)) is not None and run.status == HELD:
                report.sections.append(_again(item, run.kept_at))
            report.sections += _logs(item, call.excinfo.value)
    return report
