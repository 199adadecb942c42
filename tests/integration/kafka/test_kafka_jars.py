"""The release cache, with a script in place of Maven: each release is downloaded once and appears atomically."""

import asyncio
import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
from pytest_kcontroller.infra.timing import scaled

FETCH = """
import asyncio
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
print(asyncio.run(release_jars("3.9.1", KafkaJarPaths.of())))
"""


@pytest.fixture
def maven(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The path of the fake Maven script. Its lines can use `$out`, the output directory, and `jar FILE`."""
    program = tmp_path / "bin" / "mvn"
    program.parent.mkdir()
    monkeypatch.setenv("PATH", f"{program.parent}:/usr/bin:/bin")
    monkeypatch.setenv("KCONTROLLER_KAFKA_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("KCONTROLLER_KAFKA_JARS", raising=False)
    monkeypatch.setitem(sys.modules, "jgo", None)  # it would contact Maven Central when the script fails
    return program


def write_script(program: Path, *lines: str) -> None:
    prologue = 'for word; do case $word in -DoutputDirectory=*) out=${word#*=};; esac; done; mkdir "$out"'
    jar = f'jar() {{ {sys.executable} -m zipfile -c "$1" "$0"; }}'
    program.write_text("\n".join(["#!/bin/sh", prologue, jar, *lines]) + "\n")
    program.chmod(0o755)


def get(version: str = "3.9.1") -> Path:
    return asyncio.run(release_jars(version, KafkaJarPaths.of()))


@pytest.mark.slow
def test_concurrent_callers_share_one_download(maven: Path, tmp_path: Path) -> None:
    calls = tmp_path / "asked"
    own = 'jar "$out/kafka_2.13-3.9.1.jar"'
    write_script(maven, f"echo asked >> {calls}", 'jar "$out/zookeeper-3.8.4.jar"', "sleep 0.5", own)
    others = [subprocess.Popen([sys.executable, "-c", FETCH], stdout=subprocess.PIPE, text=True) for _ in range(3)]
    printed = {other.communicate(timeout=scaled(60))[0].strip() for other in others}
    assert printed == {str(get())} == {str(tmp_path / "cache" / "kafka-3.9.1")}
    assert calls.read_text() == "asked\n"
    assert KafkaJarPaths.of().installed() == ["3.9.1"]
    assert sorted(path.name for path in (tmp_path / "cache").iterdir()) == [".3.9.1.lock", "kafka-3.9.1"]


@pytest.mark.slow
def test_incomplete_download_is_not_installed(maven: Path, tmp_path: Path) -> None:
    write_script(maven, 'jar "$out/kafka_2.13-3.9.1.jar"', "echo '[ERROR] no such artifact'", "exit 1")
    with pytest.raises(
        EnvironmentFailure, match=r"(?s)Maven exited with status 1; output:\n +\[ERROR\] no such artifact"
    ):
        get()
    assert KafkaJarPaths.of().installed() == []
    begun = tmp_path / "begun"
    os.mkfifo(begun)
    write_script(maven, 'jar "$out/kafka_2.13-3.9.1.jar"', f"echo > {begun}", "exec sleep 600")
    killed = subprocess.Popen([sys.executable, "-c", FETCH])
    begun.read_bytes()  # waits for it
    killed.kill()
    killed.wait()
    assert KafkaJarPaths.of().installed() == []
    write_script(maven, 'jar "$out/kafka_2.13-3.9.1.jar"')
    assert get().name == "kafka-3.9.1"


@pytest.mark.slow
def test_explicit_jar_directory_disables_downloads(
    maven: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_script(maven, "exit 1")
    for version in ("2.8.2", "0.10.2.2"):
        (tmp_path / "jars" / version).mkdir(parents=True)
        for name in (f"kafka_2.13-{version}.jar", f"kafka_2.13-{version}-sources.jar"):
            zipfile.ZipFile(tmp_path / "jars" / version / name, "w").close()
    monkeypatch.setenv("KCONTROLLER_KAFKA_JARS", str(tmp_path / "jars"))
    assert get("2.8.2") == tmp_path / "jars" / "2.8.2"
    assert KafkaJarPaths.of().installed() == ["0.10.2.2", "2.8.2"]
    with pytest.raises(
        EnvironmentFailure, match=r"Kafka 3.9.1 is not in this directory; available releases: 0.10.2.2, 2.8.2"
    ):
        get()
    monkeypatch.setenv("KCONTROLLER_KAFKA_JARS", str(tmp_path / "jars" / "2.8.2"))
    assert get("2.8.2") == tmp_path / "jars" / "2.8.2"


@pytest.mark.slow
def test_errors_without_a_fetcher_or_a_usable_cache(
    maven: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(maven.parent))
    with pytest.raises(
        EnvironmentFailure,
        match=r"cannot fetch Kafka 3.9.1: neither Maven nor the package jgo is installed\n.*KCONTROLLER_KAFKA_JARS",
    ):
        get()
    with pytest.raises(UsageError, match="is too new"):
        get("5.1.0")
    (tmp_path / "cache").write_text("a file")
    write_script(maven, "exit 1")
    with pytest.raises(EnvironmentFailure, match=r"cannot write Kafka 3.9.1 to the cache"):
        get()


@pytest.mark.slow
def test_a_full_cache_is_named(maven: Path, tmp_path: Path) -> None:
    write_script(maven, "echo '[ERROR] No space left on device'", "exit 1")
    with pytest.raises(EnvironmentFailure, match=r"No space left on device\n.*KCONTROLLER_KAFKA_CACHE") as raised:
        get()
    assert raised.value.where == str(tmp_path / "cache")
