"""Finds the jars of a Kafka release in a configured directory, or fetches them into a cache.

One process at a time fetches a release, and its directory is renamed into place when complete.
"""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import itertools
import os
import re
import shutil
import zipfile
import zlib
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.cache import cache_directory
from pytest_kcontroller.infra.jvm.network import CA_VARIABLE
from pytest_kcontroller.infra.kafka import JARS_VARIABLE
from pytest_kcontroller.infra.kafka.fetchers import JARS, Ivy, Maven, find_fetcher
from pytest_kcontroller.infra.kafka.mirror import MIRROR_VARIABLE, Mirror
from pytest_kcontroller.infra.kafka.releases import artifacts, check_release
from pytest_kcontroller.infra.progress import report_progress
from pytest_kcontroller.infra.supervision.directories import temporary_name
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import wait_while, within

CACHE_VARIABLE = "KCONTROLLER_KAFKA_CACHE"
FETCH_TIMEOUT_S = 900.0
"""The timeout for downloading about 50 MB, or for waiting while another process does."""
POLL_S = 0.2
STOP_S = 5.0
LAST_LINES = 8
PROGRESS_S = 5.0

_CLASSIFIERS = ("-sources", "-javadoc", "-scaladoc", "-test", "-tests")
"""The suffixes of the jars that accompany a broker jar."""
_DOWNLOADED = re.compile(r"^\tfound |\[SUCCESSFUL \]|Downloaded from", re.MULTILINE)
"""What Ivy and Maven log for each file."""
_PROBLEM = re.compile(r"^\[ERROR\] +\S|Server access error|\[FAILED +\].*: |: not found|Exception")


@dataclass(frozen=True, slots=True)
class KafkaJarPaths:
    """Where releases are found. If `jars` (a directory of jars or of releases) is set, nothing is fetched into `cache`."""

    jars: Path | None
    cache: Path

    @classmethod
    def of(cls) -> KafkaJarPaths:
        """Reads the paths from the environment. The cache defaults to `kafka` in the cache directory (infra/cache.py)."""
        jars = os.environ.get(JARS_VARIABLE)
        base = cache_directory() or Path("~/.cache/pytest-kcontroller")
        cache = os.environ.get(CACHE_VARIABLE) or str(base / "kafka")
        return cls(Path(jars).expanduser().absolute() if jars else None, Path(cache).expanduser().absolute())

    def installed(self) -> list[str]:
        """Returns the versions that are available without fetching."""
        found = {jar.stem.partition("-")[2] for jar in _broker_jars(self.jars or self.cache)}
        return sorted(found, key=lambda version: [int(part) if part.isdigit() else 0 for part in version.split(".")])

    def find(self, version: str) -> Path | None:
        """Returns the directory of an installed release, or None. Raises UsageError for an unsupported version."""
        check_release(version)
        return self.find_any(version)

    def find_any(self, version: str) -> Path | None:
        """Like `find`, for a version of any name."""
        jars = _broker_jars(self.jars or self.cache)
        return next((jar.parent for jar in jars if jar.stem.partition("-")[2] == version), None)


def broker_jars_in(folder: Path) -> list[Path]:
    """Returns the broker jars in a directory, or else in the library folder of a distribution."""
    for libraries in (folder, folder / "libs", folder / "share/java/kafka"):
        if jars := [jar for jar in sorted(libraries.glob("kafka_*-*.jar")) if not jar.stem.endswith(_CLASSIFIERS)]:
            return jars
    return []


def _broker_jars(folder: Path) -> Iterator[Path]:
    """Yields the broker jars in a directory and its subdirectories, skipping partial downloads."""
    for each in (folder, *sorted(folder.glob("[!.]*/"))):
        yield from broker_jars_in(each)


def check_jars_available(version: str) -> None:
    """Checks that the release is installed or that it can be fetched. Raises UsageError or EnvironmentFailure."""
    paths = KafkaJarPaths.of()
    if paths.find(version) is None and paths.jars is not None:
        raise not_installed(version, paths.jars, paths)
    if paths.find(version) is None:
        find_fetcher(version)
        Mirror.configured()


def not_installed(version: str, jars: Path, paths: KafkaJarPaths) -> EnvironmentFailure:
    return EnvironmentFailure(
        f"Kafka {version} is not in this directory; available releases: {', '.join(paths.installed()) or 'none'}",
        where=str(jars),
        hint=f"add its jars, including kafka_*-{version}.jar, or unset {JARS_VARIABLE} to fetch it",
    )


async def release_jars(version: str, paths: KafkaJarPaths) -> Path:
    """Returns the directory with a release's jars, fetching them if necessary.

    Raises UsageError for an unsupported version. Raises EnvironmentFailure if the release is not in the configured
    directory, or if it cannot be fetched.
    """
    if (found := paths.find(version)) is not None:
        return found
    if paths.jars is not None:
        raise not_installed(version, paths.jars, paths)
    fetcher = find_fetcher(version)
    async with _fetch_lock(paths.cache, version):
        return paths.find(version) or await _fetch(fetcher, version, paths.cache)


@contextlib.asynccontextmanager
async def _fetch_lock(cache: Path, version: str) -> AsyncIterator[None]:
    """Holds the lock for fetching a release. The kernel releases it if the holder dies. Raises EnvironmentFailure."""
    try:
        cache.mkdir(parents=True, exist_ok=True)
        lock = (cache / f".{version}.lock").open("a")
    except OSError as error:
        hint = f"set {CACHE_VARIABLE} to another directory"
        raise EnvironmentFailure(
            f"cannot write to the cache of Kafka releases: {error}", where=str(cache), hint=hint
        ) from None
    with lock:
        if not _try_lock(lock.fileno()):
            report_progress(f"waiting for another process to fetch Kafka {version}")
        if not await wait_while(lambda: not _try_lock(lock.fileno()), poll_s=POLL_S, timeout_s=scaled(FETCH_TIMEOUT_S)):
            message = f"another process has been fetching Kafka {version} for {scaled(FETCH_TIMEOUT_S):g} s"
            raise EnvironmentFailure(message, where=str(cache), hint="stop that process and try again")
        yield


def _try_lock(file: int) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


async def _fetch(fetcher: Maven | Ivy, version: str, cache: Path) -> Path:
    for stale in cache.glob(f".{version}.part-*"):  # left by a dead process, since this one holds the lock
        shutil.rmtree(stale, ignore_errors=True)
    mirror, target = Mirror.configured(), cache / f"kafka-{version}"
    report_progress(f"fetching Kafka {version} with {fetcher.name}{f' from {mirror.url}' if mirror else ''}, once")
    realm = "" if mirror is None else await asyncio.to_thread(mirror.probe, artifacts(version)[0])  # noqa: TID251 - never simulated
    part, log = cache / f".{version}.part-{temporary_name()}", cache / f"{version}.log"
    part.mkdir(mode=0o700)
    try:
        command, env = fetcher.prepare(version, part, mirror, realm)
        log.write_bytes(b"")
        process = await Supervised.start(fetcher.name, command, log=log, cwd=part, env=env, cleanup=[part])
        progress = asyncio.create_task(_report_downloads(version, log), name="report downloads")
        try:
            async with within(scaled(FETCH_TIMEOUT_S)):
                status = await process.wait()
        except TimeoutError:
            outcome = f"{fetcher.name} did not finish within {scaled(FETCH_TIMEOUT_S):g} s"
            raise _fetch_error(version, outcome, log) from None
        finally:
            progress.cancel()
            await process.stop(STOP_S)
        if status != 0 or not any(_broker_jars(part / JARS)):
            raise _fetch_error(version, f"{fetcher.name} exited with status {status}", log)
        jars = sorted((part / JARS).glob("*.jar"))
        if (damaged := next(filter(_is_damaged, jars), None)) is not None:
            hint = f"try again; if that fails too, delete the file from {fetcher.name}'s repository"
            raise EnvironmentFailure(f"cannot fetch Kafka {version}: {damaged.name} is damaged", hint=hint)
        shutil.rmtree(target, ignore_errors=True)  # what remains of a release that was partly deleted
        (part / JARS).rename(target)
        log.unlink()
    finally:
        shutil.rmtree(part, ignore_errors=True)
    report_progress(f"fetched Kafka {version}: {len(jars)} jars in {target}")
    return target


async def _report_downloads(version: str, log: Path) -> None:
    for step in itertools.count(1):
        await asyncio.sleep(PROGRESS_S)
        files = len(_DOWNLOADED.findall(log.read_text(errors="replace")))
        report_progress(f"fetching Kafka {version}: {files} files after {step * PROGRESS_S:g} s")


def _is_damaged(jar: Path) -> bool:
    """A repository need not publish checksums, and Maven only warns about a wrong one."""
    try:
        with zipfile.ZipFile(jar) as archive:
            return archive.testzip() is not None
    except (zipfile.BadZipFile, zlib.error, EOFError, OSError):
        return True


def _fetch_error(version: str, outcome: str, log: Path) -> EnvironmentFailure:
    lines = [line.strip() for line in log.read_text(errors="replace").splitlines() if line.strip()]
    problems = sorted(dict.fromkeys(filter(_PROBLEM.search, lines)), key=lambda line: line.endswith("not found"))
    output = "".join(f"\n    {line[:400]}" for line in problems[:LAST_LINES] or lines[-LAST_LINES:])
    hint = (
        f"check the release, the network, https_proxy and {CA_VARIABLE}; or set {MIRROR_VARIABLE} to a Maven "
        f"repository, or {JARS_VARIABLE} to a directory with the jars"
    )
    message = f"cannot fetch Kafka {version}: {outcome}; output:{output or ' none'}"
    return EnvironmentFailure(message, where=str(log), hint=hint)
