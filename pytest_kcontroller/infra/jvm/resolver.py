"""A program that downloads Maven artifacts and their dependencies: `python -m ...resolver DIRECTORY ARTIFACT...`.

jgo only decides which files are needed. Its own download would ignore SSL_CERT_FILE, reject a `file:` mirror and accept
a wrong checksum.
"""

import argparse
import hashlib
import re
import sys
from io import BytesIO
from pathlib import Path
from urllib.error import HTTPError, URLError

from jgo.constants import MAVEN_CENTRAL_URL
from jgo.maven import Artifact, MavenContext, ProfileConstraints, PythonResolver

from pytest_kcontroller.infra.jvm.fetchers import is_damaged
from pytest_kcontroller.infra.jvm.mirror import READ_ERRORS, Mirror, is_transient, reason_of
from pytest_kcontroller.infra.jvm.retries import with_retries
from pytest_kcontroller.runtime.atomic_files import write_atomically

READ_S = 60.0


class DamagedFileError(ValueError):
    """A file arrived incomplete or altered."""


class CheckedResolver(PythonResolver):
    """Downloads from one repository, and ends the program at the first file that stays missing or wrong."""

    def __init__(self, repository: Mirror, keep: Path) -> None:
        super().__init__(ProfileConstraints(jdk="17"))
        self._repository = repository
        self._keep = keep
        self._reached = False
        self._forbids_missing_files = False

    def download(self, artifact: Artifact) -> Path:
        path = f"{artifact.component.path_prefix}/{artifact.filename}"
        try:
            content = self._content(path)
        except READ_ERRORS as error:
            sys.exit(f"[ERROR] {self._repository.url}{path}: {reason_of(error)}")
        target: Path = artifact.context.repo_cache / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(content)
        print(f"Downloaded from {self._repository.url}: {path}", flush=True)
        return target

    def _content(self, path: str) -> bytes:
        """Returns a verified file. A remote one is kept, so that an attempt after a failure need not download it."""
        url = f"{self._repository.url}{path}"
        if url.startswith("file:"):
            return self._read_verified(path)
        kept = self._keep / hashlib.sha256(url.encode()).hexdigest()
        if not kept.exists():
            content = with_retries(lambda: self._read_verified(path), self._should_retry)
            kept.parent.mkdir(exist_ok=True)
            with write_atomically(kept) as file:
                file.write(content)
        return kept.read_bytes()

    def _should_retry(self, error: Exception) -> bool:
        return isinstance(error, DamagedFileError) or is_transient(error, reached_before=self._reached)

    def _read_verified(self, path: str) -> bytes:
        content = self._repository.read(path, READ_S)
        self._reached = True
        checksum = self._checksum(path)
        if checksum not in (None, hashlib.sha1(content, usedforsecurity=False).hexdigest()):
            raise DamagedFileError("the file does not match its SHA-1 checksum")
        if path.endswith(".jar") and is_damaged(BytesIO(content)):
            raise DamagedFileError(f"{Path(path).name} is damaged")
        if path.endswith(".pom") and checksum is None and not re.search(rb"</project\s*>|<project\s*/>", content):
            raise DamagedFileError(f"{Path(path).name} is damaged")
        return content

    def _checksum(self, path: str) -> str | None:
        """Returns the published checksum, if any. A 403 means that there is none only if it recurs on an object store."""
        try:
            return self._read_checksum(path)
        except HTTPError as error:
            if error.code != 403 or not self._is_object_store(path):
                raise
        try:
            return self._read_checksum(path)
        except HTTPError as error:
            if error.code != 403:
                raise
        return None

    def _read_checksum(self, path: str) -> str | None:
        try:
            words = self._repository.read(f"{path}.sha1", READ_S).decode(errors="replace").lower().split()
        except URLError as error:
            if error.code == 404 if isinstance(error, HTTPError) else isinstance(error.reason, FileNotFoundError):
                return None
            raise
        return next((word for word in words if len(word) == 40 and word.isalnum()), "")

    def _is_object_store(self, existing: str) -> bool:
        """Whether the repository keeps responding with 403 for a missing file, while it serves the file `existing`."""
        if not self._forbids_missing_files:
            try:
                with_retries(lambda: self._repository.read(f"{existing}.missing.sha1", READ_S), self._should_retry)
            except HTTPError as error:
                if error.code == 403:
                    self._repository.read(existing, READ_S)  # raises if the repository rejects every request
                    self._forbids_missing_files = True
        return self._forbids_missing_files


def main(directory: str, *artifacts: str, keep: Path = Path("verified")) -> None:
    resolver = CheckedResolver(Mirror.configured() or Mirror(f"{MAVEN_CENTRAL_URL}/", "", ""), keep)
    context = MavenContext(resolver, Path("repository").absolute(), local_repos=[], remote_repos={})
    # Without the "!", jgo applies each artifact's dependency management to the others, which Maven does not.
    named, needed = resolver.resolve([context.create_dependency(f"{artifact}!") for artifact in artifacts])
    Path(directory).mkdir()
    for dependency in (*named, *needed):
        jar = dependency.artifact.resolve()
        jar.rename(Path(directory) / jar.name)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("directory")
    parser.add_argument("artifacts", nargs="+")
    parser.add_argument("--keep", type=Path, default="verified", help="the directory for verified files")
    arguments = parser.parse_args()
    main(arguments.directory, *arguments.artifacts, keep=arguments.keep)
