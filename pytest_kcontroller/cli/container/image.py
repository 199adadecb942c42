"""Builds the runner image, which has only dependencies, so that no change of code needs a new one.

Each layer is a committed container. Unlike a Dockerfile's build, that leaves no untagged image if it is interrupted.
"""

from __future__ import annotations

import hashlib
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pytest_kcontroller.cli.container.lifetime import python_container, run_attached, uploading
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.cluster.hosts.docker.image import image_id, mark_used, remove_old
from pytest_kcontroller.errors import EnvironmentFailure

REPOSITORY = "kcontroller-runner"
LABEL = "kcontroller.runner"
REQUIREMENTS = "/kcontroller-requirements.txt"
PIP_SETTINGS = {
    "PIP_BREAK_SYSTEM_PACKAGES": "1",
    "PIP_ROOT_USER_ACTION": "ignore",
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
}


def runner_image(client: Any, base: str, layers: Sequence[Sequence[str]]) -> str:
    """Returns the id of `base` with each list of requirements installed. Raises EnvironmentFailure."""
    from docker.errors import APIError

    try:
        image = image_id(client, base)
    except APIError as error:
        hint = "pull it with `docker pull`, or choose another with --base"
        raise EnvironmentFailure(f"cannot get the base image: {error.explanation}", where=base, hint=hint) from None
    for layer in filter(None, layers):
        requirements = "\n".join(layer)
        tag = hashlib.sha256(f"{image} {requirements}".encode()).hexdigest()[:16]
        name = f"{REPOSITORY}:{tag}"
        if not mark_used(client, name):
            print_note(f"building the image {name}, which later calls reuse")
            _install(client, image, requirements, tag)
            remove_old(client, name, LABEL)
        image = client.images.get(name).id
    return image


def _install(client: Any, parent: str, requirements: str, tag: str) -> None:
    pip = ["-m", "pip", "install", "--no-cache-dir", "--requirement", REQUIREMENTS]
    options = {"user": "0", "environment": PIP_SETTINGS, "labels": {LABEL: ""}}
    with python_container(client, parent, pip, **options) as container:
        with uploading(container, Path("/"), owner=0) as upload:
            upload.add(REQUIREMENTS, requirements.encode())
        if status := run_attached(container, sys.stderr):
            raise EnvironmentFailure(
                f"cannot build the runner image: pip exited with status {status}",
                hint="correct the requirements, which cannot name local files; "
                "or choose a --base with pip, and with the index, certificates and tools that they need",
            )
        container.commit(REPOSITORY, tag)
