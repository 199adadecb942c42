"""Builds base images on which `kcontroller runner` needs no package index, because pip finds everything installed."""

import hashlib
import sys
from pathlib import Path

from pytest_kcontroller.cli.container.lifetime import python_container, uploading
from pytest_kcontroller.cli.container.requirements import of_extras
from pytest_kcontroller.cluster.hosts.docker import contents
from pytest_kcontroller.cluster.hosts.docker.image import base, image_id
from pytest_kcontroller.infra.docker.containers import engine
from tests.tools.required import require_from_ci_group

REPOSITORY = "kcontroller-runner-base"
VARIABLES = {"PIP_NO_INDEX": "1", "PIP_BREAK_SYSTEM_PACKAGES": "1", "UV_OFFLINE": "1"}
PROGRAMS = {"uv": "uv", "uv_build": "uv-build"}
LINK = "import pathlib, site; pathlib.Path(site.getsitepackages()[0], 'copied.pth').write_text('/opt/copied')"
PYTEST = b"#!/usr/bin/env python3\n" + Path(sys.executable).with_name("pytest").read_bytes().partition(b"\n")[2]


def runner_base(extras: str, *tools: str) -> str:
    """Returns an image with this environment's pip, hatchling, `tools`, and dependencies of these extras."""
    for tool in tools:
        require_from_ci_group(tool)
    files = {}
    for distribution in contents._with_dependencies(["pip", "hatchling", "editables", *tools, *of_extras(extras)]):
        files |= contents._files_of(distribution)
    with engine() as client:
        client.api.timeout = None
        tag = hashlib.sha256(f"{image_id(client, base())} {sorted(files)}".encode()).hexdigest()[:16]
        if not client.images.list(f"{REPOSITORY}:{tag}"):
            with python_container(client, base(), ["-c", LINK], environment=VARIABLES) as container:
                with uploading(container, Path("/"), owner=0) as upload:
                    upload.add("usr/local/bin/pytest", PYTEST, mode=0o755)
                    for program in filter(None, map(PROGRAMS.get, tools)):
                        content = Path(sys.executable).with_name(program).read_bytes()
                        upload.add(f"usr/local/bin/{program}", content, mode=0o755)
                    for name, path in contents.with_compiled(files).items():
                        upload.add(f"opt/copied/{name}", path.read_bytes(), mode=0o755, mtime=int(path.stat().st_mtime))
                container.start()
                assert container.wait()["StatusCode"] == 0, container.logs()
                container.commit(REPOSITORY, tag)
    return f"{REPOSITORY}:{tag}"
