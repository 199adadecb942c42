"""Halves a JVM's start-up time with a cached archive of its classes (class-data sharing, JEP 350).

The first JVM of a kind writes the archive at exit, which takes a second or two, and later ones map it. If writing is
slow, it can be deferred until several JVMs of that kind have run. A JVM ignores an archive from another Java or other
jars.
"""

from __future__ import annotations

import hashlib
import logging
import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from pytest_kcontroller.infra.cache import cache_directory, copy_atomically
from pytest_kcontroller.infra.jvm.java import classpath_jars, shares_classes

WRITE_TIMEOUT_S = 60.0
"""How long a JVM may take to write its archive. It needs a second or two, or more on a busy machine."""
UNUSED_S = 30 * 24 * 3600.0
"""An archive unused for this long is deleted: its Java or its jars have probably been replaced."""

_QUIET = ("-XX:+IgnoreUnrecognizedVMOptions", "-Xlog:disable", "-Xlog:all=error:stderr")

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ClassData:
    """A class-data archive: `cached` is its path in the cache (None if caching is off); a new one is written to `output`."""

    cached: Path | None
    output: Path

    @classmethod
    def of(cls, name: str, java: Path, classpath: str, directory: Path, *, after: int = 0) -> Self:
        """Returns the archive for JVMs called `name`. A new one is written in `directory`, once `after` JVMs have run."""
        # Without a base archive no JVM can write one, and Java 17 exits when it is asked to.
        cache = cache_directory() if shares_classes(java) else None
        cached = None if cache is None else cache / "classes" / f"{name}-{_key(java, classpath)}.jsa"
        if (
            cached is not None
            and after
            and not cached.exists()
            and not _count_run(after, cached.with_suffix(".before"))
        ):
            cached = None
        return cls(cached, directory / f"{name}.jsa")

    @property
    def options(self) -> tuple[str, ...]:
        """JVM options that use the cached archive, or write one if there is none. Java before 13 ignores them."""
        if self.cached is None or self.cached.exists():
            return self.mapping
        return *_QUIET, f"-XX:ArchiveClassesAtExit={self.output}"

    @property
    def mapping(self) -> tuple[str, ...]:
        """JVM options that only use an existing archive, for a JVM that will be killed or must exit quickly."""
        if self.cached is None or not self.cached.exists():
            return ()
        with suppress(OSError):
            os.utime(self.cached)  # mark it as in use
        return *_QUIET, f"-XX:SharedArchiveFile={self.cached}"

    @property
    def write_timeout_s(self) -> float:
        """The extra time that the JVM may need at exit to write the archive."""
        return WRITE_TIMEOUT_S if self.cached is not None and not self.cached.exists() else 0.0

    def keep(self) -> None:
        """Copies a newly written archive into the cache. Call it after the JVM has exited normally."""
        if self.cached is None or not self.output.exists():
            return
        try:
            copy_atomically(self.output, self.cached)
            _delete_unused(self.cached, self.output.stem)
        except OSError as error:  # disk full or cache not writable; later starts are only slower
            _log.debug("cannot cache the class archive of %s: %s", self.output.stem, error)


def _count_run(count: int, marks: Path) -> bool:
    """Counts this JVM by appending a byte to `marks`. Returns True for the one that exceeds `count` and resets the file."""
    try:
        marks.parent.mkdir(parents=True, exist_ok=True)
        with marks.open("ab") as file:
            file.write(b".")
        if marks.stat().st_size > count:
            marks.unlink()
            return True
    except OSError:  # includes another process deleting the file first
        pass
    return False


def _delete_unused(cached: Path, name: str) -> None:
    for other in cached.parent.glob(f"{name}-*"):
        if other != cached and cached.stat().st_mtime - other.stat().st_mtime > UNUSED_S:
            other.unlink()


def _key(java: Path, classpath: str) -> str:
    """Returns a hash that changes when Java or any jar changes."""
    parts = [java.resolve(), *classpath_jars(classpath)]
    text = "\n".join(f"{path} {_stamp(path)}" for path in parts)
    return hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest()[:16]


def _stamp(path: Path) -> str:
    try:
        stat = path.stat()
    except OSError:
        return "missing"
    return f"{stat.st_size} {stat.st_mtime_ns}"
