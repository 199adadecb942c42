"""Copies this package and the project into a container, runs the command there, and copies the results out."""

from __future__ import annotations

import importlib.metadata
import re
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kcontroller_chaos.campaign.builtin import PREFIX, builtin_campaigns
from pytest_kcontroller.cli.container.isolation import Isolation
from pytest_kcontroller.cli.container.lifetime import Upload, python_container, run_attached, uninterrupted, uploading
from pytest_kcontroller.cli.container.project import STATE, Digests, Project
from pytest_kcontroller.cli.container.results import apply_results
from pytest_kcontroller.cluster.hosts.docker.contents import DISTRIBUTION, OWN_PACKAGES, own_files, with_compiled

HOME = Path("/kcontroller-home")
PACKAGES = HOME / "packages"
ENTRY = PACKAGES / "pytest_kcontroller/cli/container/entry.py"


def run_command(
    client: Any,
    image: str,
    isolation: Isolation,
    project: Project,
    command: Sequence[str],
    variables: Mapping[str, str],
    *,
    install: bool,
) -> int:
    """Returns the command's exit status. With `install`, pip installs the project first."""
    copy = isolation.directory
    root = re.compile(rf"(?:^|(?<==)){re.escape(str(project.root))}(?=/|$)")
    words = [root.sub(lambda _: str(copy), word) for word in command]
    arguments = ["-P", str(ENTRY), str(PACKAGES), str(copy), "install" if install else "loose", *words]
    environment = {
        "HOME": str(HOME),
        "USER": "runner",
        "PYTHONUSERBASE": str(HOME / ".local"),
        "PYTHONUNBUFFERED": "1",
        "PYTEST_DEBUG_TEMPROOT": str(copy / STATE),
        **isolation.variables,
        **variables,
    }
    user = f"{isolation.user}:{isolation.user}"
    with python_container(
        client, image, arguments, user=user, environment=environment, **isolation.options
    ) as container:
        with uploading(container, Path("/"), isolation.user) as upload:
            _add_own_package(upload)
        with uploading(container, isolation.mount, isolation.user) as upload:
            sent = project.add_to(upload, copy.relative_to(isolation.mount))
        try:
            return run_attached(container, sys.stdout, lambda text: text.replace(bytes(copy), bytes(project.root)))
        finally:
            _copy_results(container, copy, project.root, sent)


@uninterrupted()
def _copy_results(container: Any, copy: Path, root: Path, sent: Digests) -> None:
    container.stop(timeout=0)
    chunks, _ = container.get_archive(str(copy))
    with tempfile.TemporaryFile() as file:
        file.writelines(chunks)
        file.seek(0)
        apply_results(file, root, sent)


def _add_own_package(upload: Upload) -> None:
    files = with_compiled(own_files((*OWN_PACKAGES, "kcontroller_reports")))
    for name, path in builtin_campaigns().items():
        files[f"kcontroller_chaos/campaigns/{name.removeprefix(PREFIX)}.toml"] = path
    upload.add_directory(HOME)
    for folder in sorted({Path(name).parent for name in files}):
        upload.add_directory(PACKAGES / folder)
    for name, path in files.items():
        upload.add(PACKAGES / name, path.read_bytes(), mtime=int(path.stat().st_mtime))  # it validates bytecode
    distribution = importlib.metadata.distribution(DISTRIBUTION)
    for name in ("METADATA", "entry_points.txt"):
        text = distribution.read_text(name) or ""
        upload.add(PACKAGES / f"pytest_kcontroller-{distribution.version}.dist-info" / name, text.encode())
