"""Builds the sources of Kafka-compatible nodes that tests run: renamed jars, an image, and built-in nodes as a command.

Each fixture's value is a valid `kafka_release`. This module is a pytest plugin: importing a fixture would define it a
second time, and both would remove the same image.
"""

import io
import shlex
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from pytest_kcontroller import KafkaReleases
from pytest_kcontroller.infra.docker.containers import engine
from pytest_kcontroller.infra.kafka import RELEASE
from pytest_kcontroller.infra.supervision.processes import session_id

BUILTIN_COMMAND = f"command:{shlex.quote(str(Path(sys.executable).with_name('kcontroller')))} node"
FORK = "7.6.0-acme1"
"""A vendor's version, whose number is that of no Apache release with a ZooKeeper mode."""

START_SCRIPT = """\
#!/bin/sh
java $KAFKA_HEAP_OPTS $KAFKA_JVM_PERFORMANCE_OPTS $KAFKA_LOG4J_OPTS -cp '/opt/kafka/libs/*' kafka.Kafka "$@"
exit $?
"""
"""Unlike Kafka's script, it stays the JVM's parent, so a signal must reach more than the first process."""


def rename_jars(jars: Path, root: Path, version: str = FORK) -> Path:
    """Creates a distribution in `root` whose libs/ links to the default release's jars under another version."""
    (root / "libs").mkdir(parents=True)
    for jar in jars.glob("*.jar"):
        (root / "libs" / jar.name.replace(f"-{RELEASE}.jar", f"-{version}.jar")).symlink_to(jar)
    return root


def build_image(base: str, jars: Path, tag: str) -> str:
    """Adds the jars and a start script below /opt/kafka to `base`, an image with Java. Returns `tag`."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w", dereference=True) as tar:
        tar.add(jars, "opt/kafka/libs", filter=lambda entry: entry.replace(mode=0o755, deep=False))
        script = tarfile.TarInfo("opt/kafka/bin/kafka-server-start.sh")
        script.mode, script.size = 0o755, len(START_SCRIPT)
        tar.addfile(script, io.BytesIO(START_SCRIPT.encode()))
    with engine() as client:
        container = client.containers.create(base, network_mode="none")
        try:
            container.put_archive("/", archive.getvalue())
            container.commit(*tag.rsplit(":", 1))
        finally:
            container.remove(force=True, v=True)
    return tag


@pytest.fixture(scope="session")
def fork_jars(shared_kafka_release: KafkaReleases, tmp_path_factory: pytest.TempPathFactory) -> str:
    """`jars:DIR`, with the default release under the version FORK."""
    return f"jars:{rename_jars(shared_kafka_release(RELEASE).jars, tmp_path_factory.mktemp('fork'))}"


@pytest.fixture(scope="session")
def kafka_image(shared_kafka_release: KafkaReleases, zookeeper_image: str) -> Iterator[str]:
    """`image:NAME`, with the default release. The image is removed after the session."""
    tag = build_image(zookeeper_image, shared_kafka_release(RELEASE).jars, f"kcontroller-kafka:{session_id()}")
    yield f"image:{tag}"
    with engine() as client:
        client.images.remove(tag, force=True)
