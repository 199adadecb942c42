"""Applies to the project what the command changed in its copy."""

import hashlib
import json
import os
import shutil
import tarfile
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import IO

from pytest_kcontroller.cli.container.entry import INSTALLED
from pytest_kcontroller.cli.container.project import CACHES, NEVER_COPIED, STATE, Digests
from pytest_kcontroller.errors import EnvironmentFailure


def apply_results(archive: IO[bytes], root: Path, sent: Digests) -> None:
    """`archive` is a tar file with the copy as its one top-level folder.

    Raises EnvironmentFailure, and keeps all results aside, if one would replace a file that the command did not see.
    """
    (root / STATE).mkdir(exist_ok=True)
    (root / STATE / ".gitignore").write_text("*\n", encoding="utf-8")
    aside = Path(tempfile.mkdtemp(prefix="results-", dir=root / STATE))
    received = _extract_changed(archive, aside, sent)
    installed = json.loads((aside / INSTALLED).read_bytes()) if received.pop(INSTALLED, None) else {}
    at_start = sent | {Path(name): bytes.fromhex(digest) for name, digest in installed.items()}
    changed = [name for name in received if received[name] not in (sent.get(name), at_start.get(name))]
    for name in changed:
        if not _may_replace(root, name, sent.get(name), received[name]):
            raise EnvironmentFailure(
                "the command wrote this file, but yours has changed meanwhile or is excluded",
                where=str(name),
                hint=f"your files are untouched; take the results from {aside}, and next time delete or --include yours",
            )
    for name in changed:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.move(aside / name, root / name)
    shutil.rmtree(aside)
    result_folders = {name.parts[0] for name in changed}
    for name in sorted(sent.keys() - received.keys()):
        if name.parts[0] in result_folders and _may_replace(root, name, sent[name]):
            (root / name).unlink(missing_ok=True)
            with suppress(OSError):  # the folder is not empty
                os.removedirs((root / name).parent)


def _extract_changed(file: IO[bytes], target: Path, sent: Digests) -> Digests:
    """Returns the digests of all files. Takes no link, device, owner or special permission from the archive."""
    received = {}
    with tarfile.open(fileobj=file) as archive:
        for entry in archive:
            parts = Path(entry.name.lstrip("/")).parts[1:]
            if ".." in parts or any(map(NEVER_COPIED.fullmatch, map(str.lower, parts))):
                continue
            if (entry.isfile() or entry.islnk()) and (reader := archive.extractfile(entry)):
                name = Path(*parts)
                content = reader.read()
                received[name] = hashlib.sha256(content).digest()
                if received[name] != sent.get(name):
                    (target / name).parent.mkdir(parents=True, exist_ok=True)
                    (target / name).touch(mode=entry.mode & 0o777 | 0o600)
                    (target / name).write_bytes(content)
    return received


def _may_replace(root: Path, name: Path, *known: bytes | None) -> bool:
    """Whether the path has no link in it, and is free or has a known content."""
    path = root / name
    if os.path.realpath(path) != str(path) or path.is_dir() or any(parent.is_file() for parent in path.parents):
        return False
    return not path.exists() or name.parts[0] in CACHES or hashlib.sha256(path.read_bytes()).digest() in known
