"""Finds the jars of a Kafka release in a configured directory, or fetches them into a cache."""

import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.jvm.downloads import Download, download_cache, find_damage
from pytest_kcontroller.infra.jvm.mirror import Mirror
from pytest_kcontroller.infra.kafka import JARS_VARIABLE
from pytest_kcontroller.infra.kafka.releases import artifacts, check_release

_CLASSIFIERS = ("-sources", "-javadoc", "-scaladoc", "-test", "-tests")
"""The suffixes of the jars that accompany a broker jar."""


@dataclass(frozen=True, slots=True)
class KafkaJarPaths:
    """Where releases are found. If `jars` (a directory of jars or of releases) is set, nothing is fetched into `cache`."""

    jars: Path | None
    cache: Path

    @classmethod
    def of(cls) -> KafkaJarPaths:
        """Reads the paths from the environment."""
        jars = os.environ.get(JARS_VARIABLE)
        return cls(Path(jars).expanduser().absolute() if jars else None, download_cache())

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
    for candidate in (folder, *sorted(folder.glob("[!.]*/"))):
        yield from broker_jars_in(candidate)


def check_jars_available(version: str) -> None:
    """Checks that the release is installed or that it can be fetched. Raises UsageError or EnvironmentFailure."""
    paths = KafkaJarPaths.of()
    if paths.find(version) is None and paths.jars is not None:
        raise not_installed(version, paths.jars, paths)
    if paths.find(version) is None:
        _download(version, paths).fetcher()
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
    directory or is damaged there, or if it cannot be fetched.
    """
    download = _download(version, paths)
    found = paths.find(version)
    if paths.jars is None and found in (None, download.directory):
        return await download.fetch()
    if found is None:
        raise not_installed(version, paths.jars or paths.cache, paths)
    if (damage := find_damage(found)) is not None:
        raise EnvironmentFailure(
            f"Kafka {version} cannot run: {damage}",
            where=str(found),
            hint="replace that jar, or remove it if it is not needed",
        )
    return found


def _download(version: str, paths: KafkaJarPaths) -> Download:
    return Download(
        program="Kafka", version=version, artifacts=artifacts(version), cache=paths.cache, variable=JARS_VARIABLE
    )
