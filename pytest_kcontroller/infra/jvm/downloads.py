"""Downloads the jars of a Kafka release or of ZooKeeper into the cache.

One process at a time fetches a set of jars, and its directory is renamed into place when complete.
"""

import asyncio
import contextlib
import errno
import itertools
import os
import re
import shutil
import sys
import zipfile
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure, full_disks, is_full
from pytest_kcontroller.infra.cache import cache_directory
from pytest_kcontroller.infra.jvm.fetchers import JARS, Jgo, Maven, find_fetcher, find_jgo, is_damaged
from pytest_kcontroller.infra.jvm.maven_settings import central_restriction
from pytest_kcontroller.infra.jvm.mirror import CERTIFICATE_FAILURE, MIRROR_VARIABLE, Mirror
from pytest_kcontroller.infra.progress import report_progress
from pytest_kcontroller.infra.supervision.directories import temporary_name
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import wait_while, within

if sys.platform != "win32":
    import fcntl

CACHE_VARIABLE = "KCONTROLLER_KAFKA_CACHE"
FETCH_TIMEOUT_S = 900.0
"""The timeout for downloading about 50 MB, or for waiting while another process does."""
POLL_S = 0.2
STOP_S = 5.0
LAST_LINES = 8
LINE_CHARACTERS = 1000  # Maven puts the cause at the end of a long line
PROGRESS_S = 5.0
CONTENTS = ".contents"
"""The file beside the jars that lists their names."""

_PROBLEM = re.compile(r"^\[ERROR\] +\S|Exception")


def download_cache() -> Path:
    """Returns $KCONTROLLER_KAFKA_CACHE, or `kafka` in the cache directory (infra/cache.py)."""
    base = cache_directory() or Path("~/.cache/pytest-kcontroller")
    return Path(os.environ.get(CACHE_VARIABLE) or base / "kafka").expanduser().absolute()


def find_damage(directory: Path) -> str | None:
    """Names a jar that is truncated, or that CONTENTS lists and that is missing. It reads only the end of each jar."""
    try:
        listed = (directory / CONTENTS).read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:  # the user's own jars, or a download before release 3.0
        listed = []
    present = {jar.name for jar in directory.glob("[!.]*.jar")}
    for name in sorted({*listed, *present}):
        if name not in present:
            return f"{name} is missing"
        if not zipfile.is_zipfile(directory / name):
            return f"{name} is damaged"
    return None


@dataclass(frozen=True, slots=True, kw_only=True)
class Download:
    """The jars of a program: `artifacts` (`group:artifact:version`, the program's own first) and their dependencies.

    Jars whose names start with one of `unused` are left out. `variable` lets a user supply the jars instead.
    """

    program: str
    version: str
    artifacts: tuple[str, ...]
    cache: Path
    variable: str
    unused: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.program} {self.version}"

    @property
    def directory(self) -> Path:
        return self.cache / f"{self.program.lower()}-{self.version}"

    @property
    def _main_jar(self) -> str:
        return f"{self.artifacts[0].split(':')[1]}-{self.version}.jar"

    @property
    def _alternative(self) -> str:
        return f"set {self.variable} to a directory with the jars"

    def is_complete(self) -> bool:
        return self._is_present() and find_damage(self.directory) is None

    def _is_present(self) -> bool:
        return os.path.exists(self.directory / self._main_jar)  # noqa: PTH110 - never raises

    def fetcher(self) -> Maven | Jgo:
        """Raises EnvironmentFailure if nothing can download the jars."""
        return find_fetcher(str(self), self._alternative)

    async def fetch(self) -> Path:
        """Returns `directory`, after filling it if necessary. Raises EnvironmentFailure, or UsageError for the mirror."""
        if not self._is_present():
            await self._fill()
        elif (damage := find_damage(self.directory)) is not None:
            report_progress(f"{damage} in {self.directory}")
            try:
                await self._fill()
            except EnvironmentFailure as error:
                message = f"{damage} in {self.directory}, and fetching it again failed: {error.what}"
                raise EnvironmentFailure(message, where=error.where, hint=error.hint) from None
        return self.directory

    async def _fill(self) -> None:
        fetcher = self.fetcher()
        try:
            async with self._lock():
                if not self.is_complete():
                    await self._fetch_with_fallback(fetcher)
        except OSError as error:
            raise EnvironmentFailure(
                f"cannot write {self} to the cache of downloads: {error}",
                where=str(self.cache),
                hint=f"make room there, or set {CACHE_VARIABLE} to another directory",
            ) from None

    @contextlib.asynccontextmanager
    async def _lock(self) -> AsyncIterator[None]:
        """Holds the lock for fetching these jars. The kernel releases it if the holder dies."""
        self.cache.mkdir(parents=True, exist_ok=True)
        with (self.cache / f".{self._key}.lock").open("a") as lock:
            if not _try_lock(lock.fileno()):
                report_progress(f"waiting for another process to fetch {self}")
            timeout_s = scaled(FETCH_TIMEOUT_S)
            if not await wait_while(lambda: not _try_lock(lock.fileno()), poll_s=POLL_S, timeout_s=timeout_s):
                message = f"another process has been fetching {self} for {timeout_s:g} s"
                raise EnvironmentFailure(message, where=str(self.cache), hint="stop that process and try again")
            yield

    @property
    def _key(self) -> str:
        """Names the lock and the log. For Kafka it is the version alone, as in older releases that share the cache."""
        return self.directory.name.removeprefix("kafka-")

    async def _fetch_with_fallback(self, fetcher: Maven | Jgo) -> None:
        """Uses jgo if Maven fails, unless that would bypass Maven's settings."""
        try:
            await self._fetch(fetcher)
        except EnvironmentFailure as failure:
            jgo = find_jgo()
            if jgo is None or isinstance(fetcher, Jgo):
                raise
            if Mirror.configured() is None and (restriction := central_restriction(fetcher.path)):
                message = f"{failure.what}\n  jgo was not tried, because {restriction}"
                hint = f"repair Maven; or set {MIRROR_VARIABLE} to your Maven repository, or {self._alternative}"
                raise EnvironmentFailure(message, where=failure.where, hint=hint) from None
            report_progress(f"Maven could not fetch {self}")
            try:
                await self._fetch(jgo)
            except EnvironmentFailure as error:
                message = f"{error.what}\n  before that, with Maven: {failure.what}"
                raise EnvironmentFailure(message, where=error.where, hint=error.hint) from None

    async def _fetch(self, fetcher: Maven | Jgo) -> None:
        for stale in self.cache.glob(f".{self._key}.part-*"):  # left by a dead process, since this one holds the lock
            shutil.rmtree(stale, ignore_errors=True)
        mirror = Mirror.configured()
        report_progress(f"fetching {self} with {fetcher.name}{f' from {mirror.url}' if mirror else ''}, once")
        if mirror is not None and isinstance(fetcher, Maven):
            # jgo retries more kinds of failure than Maven, so it takes over from an unreliable start.
            await mirror.probe(str(self), self.artifacts[0], ignore_transient=find_jgo() is None)
        part = self.cache / f".{self._key}.part-{temporary_name()}"
        log = self.cache / f"{self._key}.log"
        verified = self.cache / f".{self._key}.verified"
        part.mkdir(mode=0o700)
        try:
            command, env = fetcher.prepare(self.artifacts, part, mirror)
            if isinstance(fetcher, Jgo):
                command += ["--keep", str(verified)]
            log.write_bytes(b"")
            process = await Supervised.start(fetcher.name, command, log=log, cwd=part, env=env, cleanup=[part])
            progress = asyncio.create_task(self._report_progress(log), name="report downloads")
            try:
                async with within(scaled(FETCH_TIMEOUT_S)):
                    status = await process.wait()
            except TimeoutError:
                raise self._error(f"{fetcher.name} did not finish within {scaled(FETCH_TIMEOUT_S):g} s", log) from None
            finally:
                progress.cancel()
                await process.stop(STOP_S)
            if status != 0 or not (part / JARS / self._main_jar).exists():
                raise self._error(f"{fetcher.name} exited with status {status}", log)
            shutil.rmtree(verified, ignore_errors=True)
            for jar in sorted((part / JARS).glob("*.jar")):
                if jar.name.startswith(self.unused):
                    jar.unlink()
                elif is_damaged(jar):
                    hint = "try again; if that fails too, delete the file from the mirror or from Maven's repository"
                    raise EnvironmentFailure(f"cannot fetch {self}: {jar.name} is damaged", hint=hint)
            names = sorted(jar.name for jar in (part / JARS).glob("*.jar"))
            (part / JARS / CONTENTS).write_text("\n".join(names), encoding="utf-8")
            shutil.rmtree(self.directory, ignore_errors=True)  # what remains of jars that were partly deleted
            (part / JARS).rename(self.directory)
            log.unlink()
        finally:
            shutil.rmtree(part, ignore_errors=True)
        report_progress(f"fetched {self}: {len(list(self.directory.glob('*.jar')))} jars in {self.directory}")

    async def _report_progress(self, log: Path) -> None:
        for step in itertools.count(1):
            await asyncio.tasks.sleep(PROGRESS_S)
            files = log.read_text(errors="replace").count("Downloaded from")
            report_progress(f"fetching {self}: {files} files after {step * PROGRESS_S:g} s")

    def _error(self, outcome: str, log: Path) -> EnvironmentFailure | OSError:
        """Explains why a fetcher failed. On a full disk, it may have been unable to log the reason."""
        text = log.read_text(errors="replace")
        full = os.strerror(errno.ENOSPC)
        if full in text and not is_full(self.cache) and (disks := full_disks()):  # Maven has its own repository
            return EnvironmentFailure(f"cannot fetch {self}: {full}; {disks}", hint="free some space there")
        if full in text or shutil.disk_usage(self.cache).free == 0:
            return OSError(errno.ENOSPC, full)
        lines = [line.strip() for line in text.splitlines() if line.strip()]
        problems = list(dict.fromkeys(filter(_PROBLEM.search, lines)))
        output = "".join(f"\n    {line[:LINE_CHARACTERS]}" for line in problems[:LAST_LINES] or lines[-LAST_LINES:])
        remedy = "check the release, the network and https_proxy"
        if CERTIFICATE_FAILURE in text:
            remedy = "correct the certificate problem above"
        elif "PKIX path building failed" in text:
            remedy = "add the certificate authority of the server or proxy to Java's trust store"
        hint = f"{remedy}; or set {MIRROR_VARIABLE} to a Maven repository, or {self._alternative}"
        message = f"cannot fetch {self}: {outcome}; output:{output or ' none'}"
        return EnvironmentFailure(message, where=str(log), hint=hint)


def _try_lock(file: int) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
