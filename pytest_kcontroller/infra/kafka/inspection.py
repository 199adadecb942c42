"""Examines a source before its nodes start: whether it exists, which features it has, and its checksum."""

import hashlib
import shutil
import zipfile
import zlib
from functools import lru_cache
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure, NotOnThisBackend, UsageError
from pytest_kcontroller.infra.jvm.java import JavaRequirement, find_java
from pytest_kcontroller.infra.kafka import JARS_VARIABLE, releases
from pytest_kcontroller.infra.kafka.image import inspect_image
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, broker_jars_in, check_jars_available, not_installed
from pytest_kcontroller.infra.kafka.sources import KafkaSource

KRAFT_JAVA = 17


def check_available(source: KafkaSource) -> None:
    """Raises UsageError or EnvironmentFailure if this machine cannot run the source. Pulls a missing image."""
    if source.kind == "image":
        inspect_image(source)
    elif source.kind == "command":
        if shutil.which(program := source.words[0]) is None:
            problem = "is not executable" if "/" in program and Path(program).exists() else "was not found"
            raise UsageError(f"the program {program!r} {problem}", where=str(source), hint="check its path and mode")
    elif source.is_apache_release:
        java_for(source)
        check_jars_available(source.value)
    else:
        jar = broker_jar(source)
        if _class(jar, "KafkaRaftServer") and not _class(jar, "KafkaServer"):
            hint = "name a release of Apache Kafka, such as 4.4.0, or use jars that are based on Kafka 3.9 or older"
            raise UsageError(f"{jar.name} has no ZooKeeper mode", where=str(source), hint=hint)
        find_java()


def java_for(source: KafkaSource) -> Path:
    """Raises EnvironmentFailure if no Java is new enough."""
    return find_java(JavaRequirement(source.name, KRAFT_JAVA) if source.is_kraft else None)


def broker_jar(source: KafkaSource) -> Path:
    """Returns kafka_*.jar of a directory or a vendor's version. Raises UsageError or EnvironmentFailure."""
    if source.kind == "jars":
        folder = Path(source.value)
    elif (paths := KafkaJarPaths.of()).jars is None:
        hint = f"use jars:DIR, or set {JARS_VARIABLE} to a directory with kafka_*-{source.value}.jar"
        raise UsageError(f"{source.value!r} is not a release of Apache Kafka, so it cannot be fetched", hint=hint)
    elif (found := paths.find_any(source.value)) is None:
        raise not_installed(source.value, paths.jars, paths)
    else:
        folder = found
    jars = broker_jars_in(folder)
    if len(jars) == 1:
        return jars[0]
    problem = f"has several broker jars: {', '.join(jar.name for jar in jars)}" if jars else "has no kafka_*.jar"
    hint = "name a directory with one broker and its dependencies, or a distribution that has them in libs/"
    raise UsageError(f"{folder} {problem if folder.is_dir() else 'is not a directory'}", where=str(source), hint=hint)


def has_control_plane(source: KafkaSource) -> bool:
    """Whether the nodes may have a separate listener for the controller. An image or a command shows it once it runs."""
    if source.is_apache_release:
        return releases.has_control_plane(source.value)
    return source.is_opaque or b"controlPlaneListenerName" in _class(broker_jar(source), "KafkaConfig")


def check_log_dirs(source: KafkaSource, count: int) -> None:
    """Raises NotOnThisBackend if `count` is above 1 and the jars cannot survive the failure of a log directory."""
    if source.is_apache_release:
        releases.check_log_dirs(source.value, count)
    elif count > 1 and not source.is_opaque and b"LogDirFailure" not in _class(broker_jar(source), "ReplicaManager"):
        raise NotOnThisBackend(
            f"brokers of {source.name} halt when any log directory fails, so log_dirs = {count} has no benefit",
            hint="use jars that are based on Kafka 1.0 or newer (KIP-112), or remove log_dirs",
        )


def digest(source: KafkaSource) -> str | None:
    """Returns the id of the image, or the checksum of the user's jars, as `sha256:HEX`.

    A command and a fetched release have none. The checksum is that of the output of `LC_ALL=C sha256sum *.jar`.
    """
    if source.is_opaque:
        return inspect_image(source).id if source.kind == "image" else None
    if not source.is_apache_release:
        folder = broker_jar(source).parent
    elif (paths := KafkaJarPaths.of()).jars is None or (found := paths.find(source.value)) is None:
        return None
    else:
        folder = found
    try:
        stats = {jar: jar.stat() for jar in sorted(folder.glob("*.jar"))}
        lines = [f"{_sha256(jar, stat.st_size, stat.st_ctime_ns)}  {jar.name}\n" for jar, stat in stats.items()]
    except OSError as error:
        raise EnvironmentFailure(f"cannot read a jar: {error.strerror}", where=str(error.filename)) from None
    return f"sha256:{hashlib.sha256(''.join(lines).encode(errors='surrogateescape')).hexdigest()}"


@lru_cache(maxsize=1024)
def _sha256(jar: Path, size: int, changed_ns: int) -> str:
    """`size` and `changed_ns` invalidate the cache."""
    with jar.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _class(jar: Path, name: str) -> bytes:
    """Returns a class of the package kafka.server, or b"" if the jar lacks it. Raises EnvironmentFailure."""
    try:
        with zipfile.ZipFile(jar) as archive:
            return archive.read(f"kafka/server/{name}.class")
    except KeyError:
        return b""
    except (zipfile.BadZipFile, zlib.error, EOFError, OSError) as error:
        raise EnvironmentFailure(f"cannot read the jar: {error}", where=str(jar), hint="build it again") from None
