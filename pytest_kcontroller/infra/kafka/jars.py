"""Finds the jars of a Kafka release in a configured directory, or fetches them into a cache with Maven.

One process at a time fetches a release, and its directory is renamed into place when complete. Maven's own settings
determine which repositories it uses.
"""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import os
import shutil
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.cache import cache_directory
from pytest_kcontroller.infra.kafka.releases import check_release, pom
from pytest_kcontroller.infra.supervision.directories import temporary_name
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import within

CACHE_VARIABLE = "KCONTROLLER_KAFKA_CACHE"
JARS_VARIABLE = "KCONTROLLER_KAFKA_JARS"
FETCH_TIMEOUT_S = 900.0
"""The timeout for downloading about 50 MB, or for waiting while another process does."""
POLL_S = 0.2
STOP_S = 5.0
LAST_LINES = 8

GOAL = "dependency:copy-dependencies"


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
        return next(
            (jar.parent for jar in _broker_jars(self.jars or self.cache) if jar.stem.endswith(f"-{version}")), None
        )


def _broker_jars(folder: Path) -> Iterator[Path]:
    """Yields the broker jars in a directory and its subdirectories, skipping partial downloads and source jars."""
    for jar in sorted([*folder.glob("kafka_*-*.jar"), *folder.glob("[!.]*/kafka_*-*.jar")]):
        if jar.stem.count("-") == 1:
            yield jar


def check_jars_available(version: str) -> None:
    """Checks that the release is installed or that Maven can fetch it. Raises UsageError or EnvironmentFailure."""
    paths = KafkaJarPaths.of()
    if paths.find(version) is None and paths.jars is not None:
        raise _not_installed(version, paths.jars, paths)
    if paths.find(version) is None:
        find_maven(version)


def _not_installed(version: str, jars: Path, paths: KafkaJarPaths) -> EnvironmentFailure:
    return EnvironmentFailure(
        f"Kafka {version} is not in this directory; available releases: {', '.join(paths.installed()) or 'none'}",
        where=str(jars),
        hint=f"add its jars, including kafka_*-{version}.jar, or unset {JARS_VARIABLE} to fetch it with Maven",
    )


async def release_jars(version: str, paths: KafkaJarPaths) -> Path:
    """Returns the directory with a release's jars, fetching them if necessary.

    Raises UsageError for an unsupported version. Raises EnvironmentFailure if the release is not in the configured
    directory, or if Maven is missing or fails.
    """
    if (found := paths.find(version)) is not None:
        return found
    if paths.jars is not None:
        raise _not_installed(version, paths.jars, paths)
    maven = find_maven(version)
    async with _fetch_lock(paths.cache, version):
        return paths.find(version) or await _fetch(maven, version, paths.cache)


def find_maven(version: str = "") -> str:
    """Returns the path of `mvn`. Raises EnvironmentFailure if it is not installed."""
    if (maven := shutil.which("mvn")) is None:
        release = f"Kafka {version}" if version else "a Kafka release"
        raise EnvironmentFailure(
            f"cannot fetch {release}: Maven is not on the path",
            hint=f"install Maven, or set {JARS_VARIABLE} to a directory with the jars",
        )
    return maven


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
        try:
            async with within(scaled(FETCH_TIMEOUT_S)):
                while not _try_lock(lock.fileno()):  # noqa: ASYNC110 - a file lock has no event to await
                    await asyncio.sleep(POLL_S)
        except TimeoutError:
            message = f"another process has been fetching Kafka {version} for {scaled(FETCH_TIMEOUT_S):g} s"
            raise EnvironmentFailure(message, where=str(cache), hint="stop that process and try again") from None
        yield


def _try_lock(file: int) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


async def _fetch(maven: str, version: str, cache: Path) -> Path:
    for stale in cache.glob(f".{version}.part-*"):  # left by a dead process, since this one holds the lock
        shutil.rmtree(stale, ignore_errors=True)
    part, log = cache / f".{version}.part-{temporary_name()}", cache / f"{version}.log"
    part.mkdir()
    try:
        (part / "pom.xml").write_text(pom(version), encoding="utf-8")
        log.write_bytes(b"")
        jars = part / "jars"
        command: list[str | Path] = [maven, "-B", "-q", "-f", part / "pom.xml", GOAL, f"-DoutputDirectory={jars}"]
        process = await Supervised.start("Maven", command, log=log, cwd=part, cleanup=[part])
        try:
            async with within(scaled(FETCH_TIMEOUT_S)):
                status = await process.wait()
        except TimeoutError:
            raise _fetch_error(version, f"did not finish within {scaled(FETCH_TIMEOUT_S):g} s", log) from None
        finally:
            await process.stop(STOP_S)
        if status != 0 or not any(_broker_jars(jars)):
            raise _fetch_error(version, f"exited with status {status}", log)
        jars.rename(cache / f"kafka-{version}")
        log.unlink()
    finally:
        shutil.rmtree(part, ignore_errors=True)
    return cache / f"kafka-{version}"


def _fetch_error(version: str, outcome: str, log: Path) -> EnvironmentFailure:
    lines = [line for line in log.read_text(errors="replace").splitlines() if line.strip()][-LAST_LINES:]
    output = "".join(f"\n    {line[:300]}" for line in lines) or "\n    (it printed nothing)"
    hint = f"check Maven's repository settings, or set {JARS_VARIABLE} to a directory with the jars"
    message = f"cannot fetch Kafka {version}: Maven {outcome}; output:{output}"
    return EnvironmentFailure(message, where=str(log), hint=hint)
