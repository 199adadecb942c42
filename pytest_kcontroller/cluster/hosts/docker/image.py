"""Builds the node image from a Python base image and the files that nodes import, once per base and content."""

import hashlib
import io
import json
import os
import sys
import tarfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Any

from pytest_kcontroller.cluster.hosts.docker import BASE_VARIABLE
from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR, Files, own_files, with_compiled
from pytest_kcontroller.cluster.hosts.docker.layout import Layout, without_data
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.containers import engine, error_in, pull

SymbolicLinks = Sequence[tuple[str, str]]
"""The path and the target of each link."""

PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"
BASE = f"python:{PYTHON}-slim"
REPOSITORY = "kcontroller-node"
LABEL = "kcontroller.node"
PROJECT_LAYER = "project.tar"
"""The files that keep their absolute paths. They are an archive, because COPY would reset the mode of /tmp."""
BUILD_S = 600
KEPT = 8
"""This many of the newest images are never removed."""
KEPT_FOR = timedelta(hours=2)
"""An older image is removed only if it was unused for this long. Another process may still start nodes from it."""

_NEVER = "0001-01-01T00:00:00Z"

_SAME_PYTHON = (
    "import sys; here = '%d.%d' % sys.version_info[:2]; "
    f"here == '{PYTHON}' or sys.exit(f'the base image has Python {{here}}, but {PYTHON} is required')"
)
"""The Python version check. It runs before any COPY, because a failed build leaves its layers as a dangling image."""

_COMPILE = (
    f"import compileall; compileall.compile_dir('{INSTALL_DIR}', quiet=1); "
    "import pytest_kcontroller.node.process, pytest_kcontroller.infra.toxiproxy.api"
)
"""The build step that compiles the remaining modules once for all nodes."""


def base() -> str:
    return os.environ.get(BASE_VARIABLE) or BASE


def node_image(layout: Layout) -> str:
    """Returns the image's name. Builds the image first if it is missing, which blocks for several seconds.

    Raises UsageError, or EnvironmentFailure if there is no engine or the build fails.
    """
    layers = [("dependencies", with_compiled(layout.libraries)), ("own", with_compiled(own_files()))]
    if layout.files or layout.links:
        layers.append((PROJECT_LAYER, with_compiled(without_data(layout.files))))
    links = sorted(layout.links.items())
    with engine() as client:
        name = image_name(client, layers, links)
        if not mark_used(client, name):
            _build(client, name, layers, links)
            remove_old(client, name, LABEL)
    return name


def mark_used(client: Any, name: str) -> bool:
    """Returns True if the image exists, and tags it again to mark it as used.

    No engine records when an image last started a container, and containerd's image store does not record tagging
    either.
    """
    from docker.errors import APIError, NotFound

    repository, _, tag = name.rpartition(":")
    try:
        return bool(client.api.tag(name, repository, tag))
    except NotFound:
        return False
    except APIError:  # a user who may start containers may still not be allowed to tag images
        return bool(client.images.list(name=name))


def image_name(client: Any, layers: Sequence[tuple[str, Files]], links: SymbolicLinks = ()) -> str:
    """Returns a name derived from all inputs of the build. Raises EnvironmentFailure if the base is unavailable."""
    digest = hashlib.sha256(f"{_base_id(client)} {PYTHON} {_dockerfile(layers)} {list(links)}".encode())
    for _, files in layers:
        for name, path in sorted(files.items()):
            if "__pycache__" not in name:
                state = path.stat()
                digest.update(f"{name} {state.st_size} {state.st_mtime_ns}\n".encode())
    return f"{REPOSITORY}:{digest.hexdigest()[:16]}"


def image_id(client: Any, name: str) -> str:
    """Returns an image's id, after pulling the image if it is missing. Raises APIError."""
    from docker.errors import ImageNotFound

    try:
        return str(client.images.get(name).id)
    except ImageNotFound:
        return str(pull(client, name).id)


def _base_id(client: Any) -> str:
    """Returns the base image's id, which changes if the base is rebuilt under the same name."""
    from docker.errors import DockerException

    try:
        return image_id(client, base())
    except (DockerException, OSError) as error:
        raise _build_error(error, []) from None


def _dockerfile(layers: Sequence[tuple[str, Files]]) -> str:
    """Returns the Dockerfile, with the rarely changing steps first so that the engine can reuse their layers."""
    add_project = f"ADD {PROJECT_LAYER} /\n" if PROJECT_LAYER in dict(layers) else ""
    return (
        f"FROM {base()}\n"
        f"RUN {json.dumps(['python3', '-c', _SAME_PYTHON])}\n"
        f"LABEL {LABEL}=\n"
        f"ENV PYTHONPATH={INSTALL_DIR} PYTHONUNBUFFERED=1\n"
        f"COPY dependencies {INSTALL_DIR}\n"
        f"COPY own {INSTALL_DIR}\n"
        f"RUN {json.dumps(['python3', '-c', _COMPILE])}\n"
        f"{add_project}"
    )


def _build(client: Any, name: str, layers: Sequence[tuple[str, Files]], links: SymbolicLinks = ()) -> None:
    from docker.errors import DockerException

    # The base image is local by now, so the build needs no login. The SDK has no option to send none: it reads the logins
    # for all registries, and fails if one has expired (docker/docker-py#3379).
    client.api._set_auth_headers = lambda headers: None
    output: list[str] = []
    try:
        steps = client.api.build(
            fileobj=_context(layers, links),
            custom_context=True,
            tag=name,
            rm=True,
            forcerm=True,
            network_mode="none",
            timeout=BUILD_S,
            decode=True,
        )
        for step in steps:
            output.append(str(step.get("stream", "")).strip())
            if reason := error_in(step):
                raise _build_error(reason, output)
    except (DockerException, OSError) as error:  # OSError: the engine stopped responding
        raise _build_error(error, output) from None


def remove_old(client: Any, name: str, label: str) -> None:
    """Removes old images with this label, except `name` and images that a container uses.

    Errors are ignored, because another process may be removing the same images.
    """
    from docker.errors import APIError

    with suppress(APIError, OSError):
        in_use = {container.attrs["ImageID"] for container in client.containers.list(all=True, sparse=True)}
        found = client.images.list(filters={"label": label})
        for image in unused({image: last_used(image.attrs) for image in found}):
            if image.id not in in_use and not any(tag.endswith(name) for tag in image.tags):
                for tag in image.tags or [image.id]:
                    with suppress(APIError):
                        client.images.remove(tag)


def last_used(attributes: Mapping[str, Any]) -> datetime:
    """Returns when the image was last tagged, or otherwise when it was created."""
    times = ((attributes.get("Metadata") or {}).get("LastTagTime"), attributes.get("Created"), _NEVER)
    return max(datetime.fromisoformat(time) for time in times if time)


def unused[T](used: Mapping[T, datetime]) -> list[T]:
    """Returns the images to remove. Ages are measured from the newest image, so only the engine's clock matters."""
    newest_first = sorted(used, key=used.__getitem__, reverse=True)
    return [image for image in newest_first[KEPT:] if used[newest_first[0]] - used[image] > KEPT_FOR]


_HINT = (
    f"the base image needs Python {PYTHON} as python3 and this machine's architecture; choose another with "
    f"${BASE_VARIABLE}, --node-base or pytest's --kc-node-base. "
    "Proxies and relays use this image even if the nodes use yours"
)


def _build_error(error: object, output: Sequence[str]) -> EnvironmentFailure:
    reason = str(getattr(error, "explanation", None) or error).strip()
    message = "\n".join([f"cannot build the node image: {reason}", *list(filter(None, output))[-5:]])
    return EnvironmentFailure(message, where=base(), hint=_HINT)


def _context(layers: Sequence[tuple[str, Files]], links: SymbolicLinks) -> io.BytesIO:
    """Returns the build context."""
    generated = {"Dockerfile": _dockerfile(layers).encode()}
    copied: Files = {}
    for layer, files in layers:
        if layer == PROJECT_LAYER:
            generated[layer] = _archive(files, {}, links).getvalue()
        else:
            copied |= {f"{layer}/{name}": path for name, path in files.items()}
    return _archive(copied, generated)


def _archive(files: Files, generated: Mapping[str, bytes], links: SymbolicLinks = ()) -> io.BytesIO:
    """Returns a tar archive. It keeps modification times, which Python uses to validate bytecode."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w", dereference=True) as tar:  # some installers symlink to their cache
        for name, content in generated.items():
            info = tarfile.TarInfo(name)
            info.size = len(content)
            tar.addfile(info, io.BytesIO(content))
        for name, path in sorted(files.items()):
            tar.add(path, name, recursive=False, filter=_world_readable)
        for name, target in links:
            info = tarfile.TarInfo(name.lstrip("/"))
            info.type = tarfile.SYMTYPE
            info.linkname = target
            tar.addfile(info)
    archive.seek(0)
    return archive


def _world_readable(info: tarfile.TarInfo) -> tarfile.TarInfo:
    """Makes the file world-readable, because nodes run as the user who runs the harness."""
    info.uid = info.gid = 0
    info.uname = info.gname = ""
    info.mode = 0o644
    return info
