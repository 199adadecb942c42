"""Killed JVMs list their classes, and a later cluster archives them. tests/integration/kafka has the real JVM."""

import asyncio
import fcntl
import os

import pytest

from pytest_kcontroller.infra.jvm.class_list import ListedClasses
from tests.tools.waiting import wait_until_async

WRITE = 'echo classes > "${7#*=}"'


@pytest.fixture
def classes_of(tmp_path, monkeypatch):
    """Returns the classes of a Java that runs `dump` when it is asked for an archive."""
    monkeypatch.setenv("KCONTROLLER_CACHE", str(tmp_path / "cache"))
    (tmp_path / "a.jar").write_bytes(b"a")

    def classes_of(dump=WRITE, name="java"):
        java = tmp_path / name
        java.write_text(f'#!/bin/sh\nif [ "$1" = -Xshare:dump ]; then {dump}; else echo "(mixed mode, sharing)"; fi\n')
        java.chmod(0o755)
        return ListedClasses.of("kafka", java, f"{tmp_path}/*")

    return classes_of


def listed(classes, folder):
    (folder / "classes-1.lst").write_text("a/A id: 0\nb/B id: 1\nown/C id: 2 super: 0 source: c.jar\ncut/Of")
    (folder / "classes-2.lst").write_text("b/B id: 0\n@lambda-proxy b/B run\n")
    classes.keep_lists([folder])
    return classes.archive.with_suffix(".lst")


def test_the_second_cluster_archives_what_the_first_listed(classes_of, tmp_path):
    classes = classes_of()
    asyncio.run(classes.archive_if_listed())
    assert classes.options[-1].startswith("-XX:DumpLoadedClassList=")
    assert listed(classes, tmp_path).read_text() == "a/A\nb/B\n@lambda-proxy b/B run\n"

    asyncio.run(classes.archive_if_listed())
    assert classes.options[-1] == f"-XX:SharedArchiveFile={classes.archive}"
    assert list(classes.archive.parent.iterdir()) == [classes.archive]


def test_only_another_java_needs_another_archive(classes_of):
    first = classes_of()
    os.utime(first.java, (0, 0))  # each CI job installs it again
    assert classes_of().archive == first.archive
    assert classes_of(name="other-java").archive != first.archive


def test_a_cluster_does_not_wait_for_another_process_that_writes_the_archive(classes_of, tmp_path):
    classes = classes_of()
    with listed(classes, tmp_path).open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        asyncio.run(classes.archive_if_listed())
    assert classes.options == ()


def test_an_interrupted_write_leaves_only_the_list(classes_of, tmp_path):
    begun = tmp_path / "begun"
    classes = classes_of(f"{WRITE}; touch {begun}; sleep 300")
    file = listed(classes, tmp_path)

    async def interrupt():
        writing = asyncio.create_task(classes.archive_if_listed())
        await wait_until_async(begun.exists)
        writing.cancel()
        await asyncio.gather(writing, return_exceptions=True)

    asyncio.run(interrupt())
    assert list(file.parent.iterdir()) == [file]


def test_a_java_that_cannot_write_an_archive_is_asked_once(classes_of, tmp_path):
    classes = classes_of(f"echo asked >> {tmp_path}/calls; exit 1")
    for _ in range(2):
        listed(classes, tmp_path)
        asyncio.run(classes.archive_if_listed())
    assert (tmp_path / "calls").read_text() == "asked\n"
    assert classes.options == ()


def test_a_cache_that_cannot_be_written_is_ignored(classes_of, tmp_path):
    (tmp_path / "cache").write_text("a file, no directory")
    classes = classes_of()
    assert not listed(classes, tmp_path).exists()
    asyncio.run(classes.archive_if_listed())
    assert classes.mapping == ()
