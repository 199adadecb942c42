"""The probes of `kcontroller doctor`. Each one exercises a dependency, and a failing probe does not affect the others."""

import importlib.metadata
import importlib.util
import os
import shutil
import socket
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
lazy import resource

from pytest_kcontroller import shell
from pytest_kcontroller.errors import EnvironmentFailure, UsageError, install_hint
from pytest_kcontroller.runtime.platforms import MACOS, WINDOWS, raise_macos_descriptor_limit, usable_cpus
from pytest_kcontroller.runtime.plugin_guard import ThreadedCall
from pytest_kcontroller.utils.wording import inflect
lazy from kcontroller_chaos.backends import kafka
lazy from kcontroller_chaos.backends.run import Run, perform
lazy from kcontroller_chaos.search.signals import run_interruptibly
lazy from pytest_kcontroller.cli.environment.leftovers import survey
lazy from pytest_kcontroller.cluster.base import ClusterSettings
lazy from pytest_kcontroller.cluster.hosts.local import short_temp_dir
lazy from pytest_kcontroller.cluster.support import is_kraft
lazy from pytest_kcontroller.infra.docker.containers import engine, engine_url
lazy from pytest_kcontroller.infra.docker.diagnosis import WITHOUT_CONTAINERS, engine_limits
lazy from pytest_kcontroller.infra.docker.locality import require_local_engine
lazy from pytest_kcontroller.infra.jvm.fetchers import find_fetcher
lazy from pytest_kcontroller.infra.jvm.java import (
    SPARK_JAVA,
    ZOOKEEPER_HOME,
    check_zookeeper_version,
    find_java,
    java_source,
    java_version,
    zookeeper_classpath,
    zookeeper_download,
    zookeeper_version,
)
lazy from pytest_kcontroller.infra.jvm.mirror import Mirror
lazy from pytest_kcontroller.infra.kafka import JARS_VARIABLE
lazy from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths
lazy from pytest_kcontroller.infra.kafka.smoke_test import try_release
lazy from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
lazy from pytest_kcontroller.infra.proxy.server import missing_packages, version_of
lazy from pytest_kcontroller.infra.proxy.server_choice import CHOICE_VARIABLE, configured_server
lazy from pytest_kcontroller.infra.supervision.directories import session_directory, temporary_name
lazy from pytest_kcontroller.infra.timing import VARIABLE, scaled
lazy from pytest_kcontroller.plugin.manager import load_plugins

# The statuses of a probe.
OK = "ok"
MISSING = "missing"
NOTE = "note"
"""Not ideal, but nothing is known to fail."""

MIN_DESCRIPTORS = 512
"""The descriptors needed: nine nodes have 180 proxies in one process, each with a listener and two per connection."""
MIN_DISK_MB = 200
PORTABLE_PROBES = ("python", "plugins", "settings", "processors")
"""The probes that run on Windows. The others check what only real servers and `report` need."""


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of a probe. `found` describes it, and `how` says how to fix or improve it."""

    name: str
    status: str
    found: str
    how: str = ""


def run_probes(release: str | None = None) -> list[Finding]:
    """Runs all probes in parallel. Returns findings in the order of `PROBES`, then one for Kafka `release`, if given."""
    # The release starts processes, so it runs in this thread, where a signal cancels it.
    # It runs first, so that the probes see what it has downloaded.
    last = [] if release is None else [_safely((f"kafka {release}", partial(_kafka_release, release=release)))]
    calls = [ThreadedCall(partial(_safely, probe)) for probe in PROBES.items()]  # Ctrl-C abandons them
    for call in calls:
        call.start()
    return [call.result() for call in calls if call.wait()] + last


def _safely(probe: tuple[str, Callable[[str], Finding]]) -> Finding:
    name, work = probe
    if WINDOWS and name not in PORTABLE_PROBES:
        return Finding(name, MISSING, "needs Linux")
    try:
        return work(name)
    except (UsageError, EnvironmentFailure) as error:
        where = f"{error.where}: " if error.where else ""
        return Finding(name, MISSING, f"{where}{error.what}", error.hint)
    except Exception as error:  # noqa: BLE001 - the other probes must still be reported
        return Finding(name, MISSING, f"the check failed: {error!r}")


def _python(name: str) -> Finding:
    return Finding(name, OK, f"{sys.version.split()[0]} at {sys.executable}")


def _java(name: str) -> Finding:
    java = find_java()
    return Finding(name, OK, f"{java_version()} at {java} ({java_source(java)})")


def _zookeeper(name: str) -> Finding:
    home = os.environ.get(ZOOKEEPER_HOME)
    classpath = zookeeper_classpath()
    folder = Path(classpath.partition(":")[0]).parent
    source = f"${ZOOKEEPER_HOME}" if home else "from pyspark" if "pyspark" in folder.parts else "from the system"
    version = zookeeper_version()
    if (download := zookeeper_download()) is not None:
        state = "in" if download.is_complete() else "will be downloaded on first use to"
        return Finding(name, OK, f"jars of version {version} {state} {folder}")
    try:
        check_zookeeper_version(version)
    except EnvironmentFailure as error:
        return Finding(name, MISSING, f"jars in {folder} ({source}): {error.what}", error.hint)
    return Finding(name, OK, f"jars of version {version} in {folder} ({source})")


def _proxies(name: str) -> Finding:
    """Checks the toxiproxy server that the links between nodes pass through."""
    try:
        choice = configured_server()
    except UsageError as error:
        return Finding(name, MISSING, error.what, f"correct ${CHOICE_VARIABLE}, or unset it")
    if missing := missing_packages(choice):
        return _not_installed(name, missing, "toxiproxy")
    if choice.kind == "url":
        return _external_server(name, choice.location)
    if choice.kind == "path" and shutil.which(choice.location) is None:
        how = f"install it, or set ${CHOICE_VARIABLE} to embedded, or unset it"
        return Finding(name, MISSING, f"{choice.location} is not on PATH (${CHOICE_VARIABLE})", how)
    if choice.kind == "path":
        return Finding(name, OK, f"toxiproxy-server {version_of(choice.location)} at {choice.location} (on PATH)")
    if choice.kind == "container":
        return Finding(name, OK, f"toxiproxy in a container from image {choice.location} (${CHOICE_VARIABLE})")
    real = os.environ.get("KCONTROLLER_TOXIPROXY_SERVER")
    suffix = f"; the conformance tests use {real} ({version_of(real)})" if real else "; no real toxiproxy is needed"
    return Finding(name, OK, f"the embedded toxiproxy, aiohttp {_version('aiohttp')}{suffix}")


def _external_server(name: str, url: str) -> Finding:
    client = ToxiproxyClient(url)
    try:
        version = client.call("GET", "/version")["version"]
        return Finding(name, OK, f"toxiproxy {version} at {client.display_url} (set by an environment variable)")
    except EnvironmentFailure as error:
        how = "start it, or unset KCONTROLLER_TOXIPROXY_URL and KCONTROLLER_TOXIPROXY to use one server per cluster"
        return Finding(name, MISSING, error.what, how)
    finally:
        client.close()


def _docker_engine(name: str) -> Finding:
    if importlib.util.find_spec("docker") is None:
        return Finding(name, MISSING, "not checked: the docker client is missing")
    with engine() as client:
        found = f"{client.version()['Version']} at {engine_url()}"
        limits = engine_limits(client)
    if limits:
        return Finding(name, NOTE, "; ".join([found, *limits]), f"if containers fail, {WITHOUT_CONTAINERS}")
    return Finding(name, OK, found)


def _local_engine(name: str) -> Finding:
    """Checks that nodes can run in the engine's containers, which needs more than ZooKeeper in a container does."""
    if MACOS:
        return Finding(name, MISSING, "needs Linux")
    if _safely((name, _docker_engine)).status == MISSING:
        return Finding(name, MISSING, "not checked: the docker client or engine is missing")

    require_local_engine()
    return Finding(name, OK, "the engine runs its containers on this machine")


def _kafka(name: str) -> Finding:
    """Reports the installed Kafka releases, and what can download others."""
    paths = KafkaJarPaths.of()
    installed = ", ".join(paths.installed())
    if paths.jars is not None:
        return Finding(name, OK, f"releases in {paths.jars} (${JARS_VARIABLE}): {installed or 'none'}")
    releases = f"releases in {paths.cache}: {installed or 'none yet'}"
    mirror = Mirror.configured()
    try:
        fetcher = find_fetcher("a Kafka release", f"set {JARS_VARIABLE} to a directory with the jars")
    except EnvironmentFailure:
        if not installed:
            raise
        return Finding(name, OK, f"{releases}; install the extra [process] or Maven to download others")
    return Finding(
        name, OK, f"{fetcher.name} at {fetcher.path}{f', mirror {mirror.url}' if mirror else ''}; {releases}"
    )


def _kafka_release(name: str, release: str) -> Finding:
    if is_kraft(release):
        seconds = run_interruptibly(_try_kraft(release))
        return Finding(name, OK, f"a controller and a broker started after {seconds:.1f} s, including any download")
    seconds, jars = run_interruptibly(try_release(release))
    return Finding(name, OK, f"a broker registered and became controller after {seconds:.1f} s; its jars are in {jars}")


async def _try_kraft(release: str) -> float:
    """Returns how many seconds a cluster of one broker takes to start."""
    started_us = []

    async def note_start(run: Run) -> None:
        started_us.append(run.clock.now_us())

    kafka.check(None, release)
    with session_directory() as directory:
        run = kafka.new_run(ClusterSettings(nodes=1, kafka_release=release), directory)
        try:
            await perform(run, note_start)
        finally:
            run.close()
    return started_us[0] / 1e6


def _spark(name: str) -> Finding:
    """Checks Spark, which can need a different Java version than ZooKeeper."""
    found = _package(name, module="pyspark", distribution="pyspark", extra="reports")
    if found.status != OK:
        return found
    try:
        default_java = find_java()
    except UsageError, EnvironmentFailure:  # the Java probe reports this
        return found
    java = find_java(SPARK_JAVA)
    return (
        found if java == default_java else Finding(name, OK, f"{found.found}, with Java {java_version(java)} at {java}")
    )


def _loopback(name: str) -> Finding:
    """Checks for 127.1.0.0/16 and 127.2.0.0/16, where each link gets an address. On macOS, links share 127.0.0.1."""
    addresses = ("127.0.0.1",) if MACOS else ("127.1.1.1", "127.2.1.250")
    for address in addresses:
        try:
            with socket.create_server((address, 0)):
                pass
        except OSError as error:
            text = f"cannot listen on {address}: {error.strerror}"
            how = "allow servers on this address" if MACOS else f"ip addr add {address}/8 dev lo, or use Linux"
            return Finding(name, MISSING, text, how)
    return Finding(name, OK, f"servers can listen on {' and '.join(addresses)}")


def _descriptors(name: str) -> Finding:
    if sys.platform == "win32":
        return Finding(name, MISSING, "needs Linux")

    raise_macos_descriptor_limit()  # as a cluster does
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    text = "no limit" if limit == resource.RLIM_INFINITY else f"{limit} per process"
    if limit != resource.RLIM_INFINITY and limit < MIN_DESCRIPTORS:
        return Finding(name, MISSING, f"{text}, at least {MIN_DESCRIPTORS} are needed", "ulimit -n 4096")
    return Finding(name, OK, text)


def _temporary(name: str) -> Finding:
    """Checks that a directory, a file and a Unix socket can be created, as a node does."""
    if sys.platform == "win32":
        return Finding(name, MISSING, "needs Linux")
    parent = short_temp_dir()
    try:
        directory = parent / temporary_name()
        directory.mkdir(mode=0o700)
        try:
            (directory / "file").write_bytes(b"x")
            with socket.socket(socket.AF_UNIX) as unix:
                unix.bind(f"{directory}/socket")
        finally:
            shutil.rmtree(directory)
    except OSError as error:
        return Finding(name, MISSING, f"{parent}: {error}", "set TMPDIR to a writable directory")
    free = shutil.disk_usage(parent).free // 2**20
    if free < MIN_DISK_MB:
        return Finding(
            name, NOTE, f"{parent}, only {free} MiB free", "free some space, or set TMPDIR to another directory"
        )
    return Finding(name, OK, f"{parent}, {free} MiB free")


def _plugins(name: str) -> Finding:
    try:
        plugins = load_plugins()
    except UsageError as error:
        return Finding(name, MISSING, error.what, "kcontroller plugins list")
    return Finding(
        name, OK, f"{len(plugins.selectors.names)} leader selectors, {len(plugins.assignments.names)} assignments"
    )


def _settings(name: str) -> Finding:
    try:
        return Finding(name, OK, f"real-time limits are multiplied by {scaled(1):g} (${VARIABLE})")
    except UsageError as error:
        return Finding(
            name, MISSING, f"{error.where}: {error.what}", f"unset {VARIABLE}, or {shell.export(VARIABLE, '3')}"
        )


def _processors(name: str) -> Finding:
    count = usable_cpus()
    if count < 2 and not os.environ.get(VARIABLE):
        return Finding(name, NOTE, f"{count}: clusters will start slowly", shell.export(VARIABLE, "3"))
    return Finding(name, OK, f"{count}")


def _leftovers(name: str) -> Finding:
    dead = [item for found in survey() for item in found.items if not item.kept]
    if dead:
        return Finding(name, NOTE, f"{len(dead)} from sessions that have exited", "kcontroller gc")
    return Finding(name, OK, "none")


def _package(name: str, *, module: str, distribution: str, extra: str) -> Finding:
    if importlib.util.find_spec(module) is None:
        return _not_installed(name, [distribution], extra)
    return Finding(name, OK, f"{distribution} {_version(distribution)}")


def _not_installed(name: str, packages: Sequence[str], extra: str) -> Finding:
    verb = inflect(len(packages), "is", "are")
    return Finding(name, MISSING, f"{' and '.join(packages)} {verb} not installed", install_hint(extra))


def _version(distribution: str) -> str:
    try:
        return importlib.metadata.version(distribution)
    except importlib.metadata.PackageNotFoundError:
        return "of unknown version"


PROBES: dict[str, Callable[[str], Finding]] = {
    **({"linux": partial(Finding, status=MISSING, found="this is macOS")} if MACOS else {}),
    "python": _python,
    "java": _java,
    "zookeeper": _zookeeper,
    "proxies": _proxies,
    "toxiproxy client": partial(_package, module="toxiproxy", distribution="toxiproxy-python", extra="toxiproxy"),
    "docker client": partial(_package, module="docker", distribution="docker", extra="docker"),
    "docker engine": _docker_engine,
    "local engine": _local_engine,
    "kafka": _kafka,
    "spark": _spark,
    "jinja2": partial(_package, module="jinja2", distribution="jinja2", extra="reports"),
    "matplotlib": partial(_package, module="matplotlib", distribution="matplotlib", extra="reports"),
    "loopback": _loopback,
    "descriptors": _descriptors,
    "temporary": _temporary,
    "plugins": _plugins,
    "settings": _settings,
    "processors": _processors,
    "leftovers": _leftovers,
}
