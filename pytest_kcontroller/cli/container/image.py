"""Builds the runner image, which has only dependencies, so that no change of code needs a new one.

Each layer is a committed container. Unlike a Dockerfile's build, that leaves no untagged image if it is interrupted.
"""

import hashlib
import io
import json
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

lazy from docker.errors import APIError

from pytest_kcontroller.cli.container.lifetime import python_container, run_attached, uploading
from pytest_kcontroller.cli.container.requirements import name_in_index
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.cluster.hosts.docker.image import image_id, mark_used, remove_old
from pytest_kcontroller.errors import EnvironmentFailure

REPOSITORY = "kcontroller-runner"
LABEL = "kcontroller.runner"
PROGRAM = "/kcontroller-layer.py"
SETTINGS = "/kcontroller-layer.json"
PIP_SETTINGS = {
    "PIP_BREAK_SYSTEM_PACKAGES": "1",
    "PIP_ROOT_USER_ACTION": "ignore",
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
}


def find_image(client: Any, name: str, option: str) -> str:
    """Returns the image's id. Raises EnvironmentFailure."""
    try:
        return image_id(client, name)
    except APIError as error:
        hint = f"build it, pull it with `docker pull`, or choose another with {option}"
        raise EnvironmentFailure(f"cannot get the image: {error.explanation}", where=name, hint=hint) from None


def site_packages(client: Any, image: str) -> Path:
    """Returns where the image's python3 has its packages. Raises EnvironmentFailure."""
    output = io.TextIOWrapper(io.BytesIO(), encoding="utf-8")
    with python_container(client, image, ["-P", "-c", "import site; print(site.getsitepackages()[0])"]) as container:
        if run_attached(container, output):
            raise EnvironmentFailure("python3 fails in the image", where="--image", hint="use Python 3.15 or newer")
    output.seek(0)
    return Path(output.read().splitlines()[-1])


def with_layer(
    client: Any, parent: str, lines: Sequence[str], private: Sequence[str] = (), *, has_index: bool = False
) -> str:
    """Returns the id of `parent` with these requirements. Raises EnvironmentFailure.

    A package in `private` is omitted if only the public index could supply it. If the project `has_index`, the build
    fails unless pip is kept from the public index.
    """
    if not lines:
        return parent
    requirements = {name: [line for line in lines if name_in_index(line) == name] for name in private}
    settings = {"lines": lines, "private": list(requirements.items()), "has_index": has_index}
    tag = hashlib.sha256(f"{parent} {settings}".encode()).hexdigest()[:16]
    image = f"{REPOSITORY}:{tag}"
    if not mark_used(client, image):
        print_note(f"building the image {image}, which later calls reuse")
        _install(client, parent, settings, tag)
        remove_old(client, image, LABEL)
    return str(client.images.get(image).id)


def _install(client: Any, parent: str, settings: dict[str, Any], tag: str) -> None:
    proxies = _proxies(client)  # as variables of the container, the image would keep them
    options = {"user": "0", "environment": PIP_SETTINGS, "labels": {LABEL: ""}, "use_config_proxy": False}
    with python_container(client, parent, ["-P", PROGRAM, SETTINGS], **options) as container:
        with uploading(container, Path("/"), owner=0) as upload:
            upload.add(PROGRAM, Path(__file__).with_name("layer.py").read_bytes())
            upload.add(SETTINGS, json.dumps(settings | {"proxies": proxies}).encode())
        if status := run_attached(container, sys.stderr):
            raise EnvironmentFailure(
                f"cannot build the runner image: pip exited with status {status}",
                hint="correct the requirements, which cannot name local files; "
                "choose a --base with pip, and with the index, certificates and tools that they need; or use --image",
            )
        container.commit(REPOSITORY, tag)


def _proxies(client: Any) -> dict[str, str]:
    try:
        return dict(client.api._proxy_configs.get_environment())
    except AttributeError:
        print_note("with this version of the Docker SDK, the install gets no proxies from Docker's config.json")
        return {}
