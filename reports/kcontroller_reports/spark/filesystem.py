"""`Location`: a local path or a Hadoop file system URL, with the same operations for both.

Local operations use Python, so they need no Spark and leave no checksum files. Operations on a URL use the Hadoop client
of the active Spark session, on the driver.
"""

import builtins
import errno
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

lazy from pyspark import SparkContext

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils import paths

_URL = re.compile(r"(?P<scheme>[A-Za-z][A-Za-z0-9+.-]*)://(?P<authority>[^/]*)(?P<path>.*)", re.DOTALL)
_WITHOUT_HOST = re.compile(r"\A(file|hdfs|viewfs|s?webhdfs|s3a?|gs|abfss?|wasbs?):/(?!/)", re.IGNORECASE)
_AUTHORITY = re.compile(r"([^:@]*@)?(\[[^]]*\]|[^:@]*)(:\d+)?")  # a user name is allowed, a password is not
_QUERY = re.compile(r"\?\w+=")

_RAW_LOCAL = {"fs.file.impl": "org.apache.hadoop.fs.RawLocalFileSystem", "fs.file.impl.disable.cache": "true"}


@dataclass(frozen=True, slots=True, order=True)
class Location:
    """A file or directory. Create it with `Location.of`. Every operation raises UsageError if it fails.

    To read or write a DataFrame, pass both `url` and `options`: `spark.read.options(**at.options).parquet(at.url)`.
    """

    text: str
    """The path or URL as the user would write it. A URL is not percent-encoded, as in Hadoop."""

    @classmethod
    def of(cls, where: Location | os.PathLike[str] | str) -> Location:
        """A string that starts with `SCHEME://` is a URL, as is `hdfs:/PATH`. Anything else is a local path.

        Raises UsageError for a URL with credentials, because locations appear in reports and messages.
        """
        if isinstance(where, Location):
            return where
        url = _URL.fullmatch(_WITHOUT_HOST.sub(r"\1:///", where)) if isinstance(where, str) else None
        if url is None:
            return cls(str(Path(where)))
        scheme = url["scheme"].lower()
        authority = url["authority"]
        path = url["path"]
        if not _AUTHORITY.fullmatch(authority) or _QUERY.search(path):
            raise UsageError(
                "this URL has a password, a query or an invalid port",
                where=f"{scheme}://...",
                hint="use SCHEME://HOST[:PORT]/PATH, and pass credentials with --conf or in Hadoop's configuration",
            )
        if scheme != "file":
            return cls(f"{scheme}://{authority}/{path.strip('/')}")
        if authority not in ("", "localhost"):
            raise UsageError("a file URL cannot name a host", where=url[0], hint="use file:///PATH, or just the path")
        return cls(str(Path(path or "/")))

    def __str__(self) -> str:
        return self.text

    def __truediv__(self, name: str) -> Location:
        return Location(str(self.local / name) if self.local else f"{self.text.rstrip('/')}/{name}")

    @property
    def local(self) -> Path | None:
        """The local path, or None for a URL."""
        return None if _URL.match(self.text) else Path(self.text)

    @property
    def name(self) -> str:
        return self.local.name if self.local else self.text.rpartition("/")[2]

    @property
    def parent(self) -> Location:
        if url := _URL.fullmatch(self.text):
            return Location(f"{url['scheme']}://{url['authority']}{Path(url['path']).parent}")
        return Location(str(Path(self.text).parent))

    @property
    def url(self) -> str:
        """The absolute URL for Spark. Without `file://`, Spark would look for a path in its default file system."""
        if self.local is None:
            return self.text
        # Hadoop removes `..` without following links.
        return f"file://{self.local.resolve() if '..' in self.local.parts else self.local.absolute()}"

    @property
    def options(self) -> dict[str, str]:
        """Options for a DataFrame reader or writer: `url` is not a glob pattern, and local files get no `.crc` files."""
        return {"__globPaths__": "false", **(_RAW_LOCAL if self.local else {})}

    def exists(self) -> bool:
        with self._errors("read"):
            if self.local:
                return paths.exists(self.local)
            files, path = self._hadoop()
            return bool(files.exists(path))

    def is_dir(self) -> bool:
        with self._errors("read"):
            if self.local:
                return paths.is_dir(self.local)
            files, path = self._hadoop()
            return bool(files.isDirectory(path))

    def list(self) -> builtins.list[Location]:
        """The entries of this directory, sorted by name."""
        with self._errors("list"):
            if self.local:
                names = [entry.name for entry in self.local.iterdir()]
            else:
                files, path = self._hadoop()
                hadoop = _context()._jvm.org.apache.hadoop.fs
                listed = hadoop.FileUtil.stat2Paths(_array_of(hadoop.FileStatus, files.listStatus(path)))
                names = [text.rpartition("/")[2] for text in strings(listed)]
        return [self / name for name in sorted(names)]

    def read_bytes(self) -> bytes:
        with self._errors("read"):
            if self.local:
                return self.local.read_bytes()
            files, path = self._hadoop()
            stream = files.open(path)
            try:
                return bytes(stream.readAllBytes())
            finally:
                stream.close()

    def write_bytes(self, data: bytes) -> None:
        """Creates or replaces this file, and creates its parents. This is not atomic: write, then `rename`."""
        with self._errors("write"):
            if self.local:
                self.local.parent.mkdir(parents=True, exist_ok=True)
                self.local.write_bytes(data)
                return
            files, path = self._hadoop()
            stream = files.create(path, True)
            try:
                stream.write(data)
            finally:
                stream.close()

    def upload(self, source: Path) -> None:
        """Copies the local file or directory `source` to this location, which must not exist, and creates its parents."""
        with self._errors("write"):
            self._reject_existing()
            if self.local:
                self.local.parent.mkdir(parents=True, exist_ok=True)
                (shutil.copytree if source.is_dir() else shutil.copyfile)(source, self.local)
                return
            files, path = self._hadoop()
            local_files, local_path = Location.of(source)._hadoop()
            context = _context()
            context._jvm.org.apache.hadoop.fs.FileUtil.copy(
                local_files.getRawFileSystem(), local_path, files, path, False, context._jsc.hadoopConfiguration()
            )

    def rename(self, target: Location) -> None:
        """Moves this to `target` in the same file system. `target` must not exist, and its parent must."""
        with target._errors(f"move {self.name} to"):
            target._reject_existing()  # Hadoop would move into an existing directory
            if self.local:
                self.local.rename(target.text)
                return
            files, path = self._hadoop()
            if not files.rename(path, target._hadoop()[1]):
                raise OSError(errno.EIO, "the file system rejected the move")

    def mkdirs(self) -> None:
        """Creates this directory and its parents, unless they exist."""
        with self._errors("create"):
            if self.local:
                self.local.mkdir(parents=True, exist_ok=True)
                return
            files, path = self._hadoop()
            if not files.mkdirs(path):
                raise OSError(errno.EIO, "the file system rejected the directory")

    def sync(self) -> None:
        """Writes a local file, or a local directory's entries, to the disk. At a URL, that is the server's task."""
        if self.local is None:
            return
        with self._errors("sync"):
            try:
                descriptor = os.open(self.local, os.O_RDONLY)
                try:
                    os.fsync(descriptor)
                finally:
                    os.close(descriptor)
            except OSError as error:  # some file systems cannot sync, and a parent directory may be unreadable
                if error.errno not in (errno.EINVAL, errno.ENOTSUP, errno.EROFS, errno.EACCES):
                    raise

    def delete(self) -> None:
        """Removes this file, or this directory with its contents, if it exists."""
        with self._errors("delete"):
            if self.local is None:
                files, path = self._hadoop()
                files.delete(path, True)
            elif self.local.is_dir() and not self.local.is_symlink():
                shutil.rmtree(self.local)
            else:
                self.local.unlink(missing_ok=True)

    def _reject_existing(self) -> None:
        if self.exists():
            raise OSError(errno.EEXIST, "it already exists")

    def _hadoop(self) -> tuple[Any, Any]:
        """Hadoop's FileSystem and Path."""
        context = _context()
        path = context._jvm.org.apache.hadoop.fs.Path(self.url)
        return path.getFileSystem(context._jsc.hadoopConfiguration()), path

    @contextmanager
    def _errors(self, action: str) -> Iterator[None]:
        from py4j.protocol import Py4JJavaError  # type: ignore[import-untyped]
        from pyspark.errors.exceptions.captured import CapturedException

        hint = "check the path, its permissions and the free space"
        try:
            yield
        except OSError as error:
            reason = error.strerror or error
            raise UsageError(f"cannot {action} this path ({reason})", where=self.text, hint=hint) from None
        except (Py4JJavaError, CapturedException) as error:
            reason = str(getattr(error, "java_exception", error)).partition("\n")[0]
            hint = "check the URL and its permissions, and that the file system is running"
            if "ClassNotFoundException" in reason or "No FileSystem for scheme" in reason:
                hint = "add the Hadoop connector for this scheme with --conf spark.jars.packages=GROUP:ARTIFACT:VERSION"
            raise UsageError(f"cannot {action} this URL ({reason})", where=self.text, hint=hint) from None


def strings(array: Any) -> list[str]:
    """The elements of a Java array of paths, without a call for each. `join` has overloads, and py4j may choose any."""
    jvm = _context()._jvm
    joined: str = jvm.org.apache.commons.lang3.StringUtils.joinWith("\0", _array_of(jvm.java.lang.Object, array))
    return joined.split("\0") if joined else []


def _array_of(element_class: Any, array: Any) -> Any:
    """Copies a Java array. py4j does not accept an array of a subclass as an argument."""
    context = _context()
    length = len(array)
    copy = context._gateway.new_array(element_class, length)
    context._jvm.java.lang.System.arraycopy(array, 0, copy, 0, length)
    return copy


def _context() -> Any:
    if SparkContext._active_spark_context is None:
        raise RuntimeError("an operation on a URL needs a Spark session")
    return SparkContext._active_spark_context
