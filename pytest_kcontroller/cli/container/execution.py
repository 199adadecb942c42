"""Copies this package and the project into a container, runs the command there, and copies the results out."""

import importlib.metadata
import json
import re
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kcontroller_chaos.campaign.builtin import PREFIX, builtin_campaigns
from pytest_kcontroller.cli.container import lost_tests
from pytest_kcontroller.cli.container.entry import PATH_FILE, Setup
from pytest_kcontroller.cli.container.image import site_packages
from pytest_kcontroller.cli.container.isolation import Isolation
from pytest_kcontroller.cli.container.lifetime import Upload, python_container, run_attached, uninterrupted, uploading
from pytest_kcontroller.cli.container.plugins import installed_invariants
from pytest_kcontroller.cli.container.project import STATE, Digests, Project
from pytest_kcontroller.cli.container.results import apply_results
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.cluster.hosts.docker.contents import DISTRIBUTION, OWN_PACKAGES, own_files, with_compiled

HOME = Path("/kcontroller-home")
PACKAGES = HOME / "packages"
ENTRY = PACKAGES / "pytest_kcontroller/cli/container/entry.py"
FORWARDER = ENTRY.with_name("process_group.py")


def run_command(
    client: Any,
    image: str,
    isolation: Isolation,
    project: Project,
    command: Sequence[str],
    variables: Mapping[str, str],
    *,
    setup: Setup,
    allow_missing: bool,
) -> int:
    """Returns the command's exit status. With `allow_missing`, it may lose the caller's tests and invariants."""
    copy = isolation.directory
    root = re.compile(rf"(?:^|(?<==)){re.escape(str(project.root))}(?=/|$)")
    words = [root.sub(lambda _: str(copy), word) for word in command]
    arguments = ["-I", str(FORWARDER), "-P", str(ENTRY), str(PACKAGES), str(copy), *words]
    environment = {
        "HOME": str(HOME),
        "USER": "runner",
        "PYTHONUSERBASE": str(HOME / ".local"),
        "PYTHONUNBUFFERED": "1",
        "PYTEST_DEBUG_TEMPROOT": str(copy / STATE),
        **isolation.variables,
        **variables,
    }
    invariants = [] if allow_missing else list(installed_invariants())
    lost = {} if allow_missing else lost_tests.omitted_paths(project, copy, "testpaths", "kc_campaigns")
    for folder in lost_tests.omitted_paths(project, project.root, "pythonpath"):
        print_note(f"the runner does not copy {folder}, which pytest's pythonpath names\n  -> {lost_tests.REMEDY}")
    files = {  # each module reads the file beside it, which no script can unset as it could a variable
        ENTRY.with_suffix(".json"): json.dumps(setup),
        ENTRY.with_name("lost_tests.json"): json.dumps(lost),
        PACKAGES / "kcontroller_chaos/catalogue/missing.json": json.dumps(invariants),
    }
    if setup["kind"] == "image":
        files[site_packages(client, image) / PATH_FILE] = ""  # the container's user could not create it
    user = f"{isolation.user}:{isolation.user}"
    with python_container(
        client, image, arguments, user=user, environment=environment, **isolation.options
    ) as container:
        with uploading(container, Path("/"), isolation.user) as upload:
            _add_own_package(upload)
            for path, text in files.items():
                upload.add(path, text.encode())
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
