"""Creates, fills, runs and removes one container in the foreground."""

import io
import json
import os
import signal
import subprocess
import sys
import tarfile
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, TextIO

from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.cli.output.streams import discard_output
from pytest_kcontroller.infra.docker.container_supervisor import remove
from pytest_kcontroller.infra.docker.containers import (
    HOST_LABEL,
    SESSION_LABEL,
    SPEC_VARIABLE,
    SUPERVISOR_ARGUMENTS,
    ContainerSpec,
    ignore_missing,
)
from pytest_kcontroller.infra.supervision.processes import host, session_id
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.platforms import TERMINATION_SIGNALS

GRACE_S = 30.0
"""How long an interrupted command may take to heal its faults and store its run."""


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Delays Ctrl-C and SIGTERM until the block ends. A thread that starts in the block never receives them."""
    previous = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, *TERMINATION_SIGNALS))
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous)


def owner_labels() -> dict[str, str]:
    """Returns the labels by which `kcontroller gc` finds what remains if the supervisor is killed too."""
    return {SESSION_LABEL: session_id(), HOST_LABEL: host()}


def _container_name() -> str:
    return f"kcontroller-runner-{session_id()}"


@contextmanager
def supervised(*volumes: str, stop_s: int = 0) -> Iterator[None]:
    """Removes this process's container and these volumes when the block ends, or when the process is killed."""
    disks = dict.fromkeys(volumes, "")
    spec = ContainerSpec(name=_container_name(), image="", disks=disks, stop_s=stop_s, adopted=True)
    environment = os.environ | {SPEC_VARIABLE: spec.encode()}
    # Standard input is the owner pipe, and standard output the status pipe.
    command = [sys.executable, *SUPERVISOR_ARGUMENTS, "0", "1"]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, process_group=0)
    try:
        yield
    finally:
        reports, _ = process.communicate()
        for report in map(json.loads, reports.splitlines()):
            if "error" in report:
                print_note(f"the runner could not clean up, so run `kcontroller gc`: {report['error']}")


@contextmanager
def python_container(client: Any, image: str, arguments: list[str], **options: Any) -> Iterator[Any]:
    """Creates a container that will run `python3 ARGUMENTS`, and removes it afterwards."""
    name = _container_name()
    options["labels"] = owner_labels() | options.get("labels", {})
    with ExitStack() as stack:
        with uninterrupted():
            container = client.containers.create(image, arguments, entrypoint=["python3"], name=name, **options)
            stack.callback(uninterrupted()(remove), container)
        yield container


class Upload:
    """Adds entries to an archive, all owned by the user and group `owner`."""

    def __init__(self, archive: tarfile.TarFile, owner: int) -> None:
        self._archive = archive
        self._owner = owner

    def add(self, name: str | Path, content: bytes = b"", **fields: Any) -> None:
        """`fields` are attributes of `tarfile.TarInfo`."""
        entry = tarfile.TarInfo(str(name).lstrip("/"))
        entry.uid = entry.gid = self._owner
        entry.size = len(content)
        for field, value in fields.items():
            setattr(entry, field, value)
        self._archive.addfile(entry, io.BytesIO(content))

    def add_directory(self, name: str | Path, mode: int = 0o755) -> None:
        self.add(name, type=tarfile.DIRTYPE, mode=mode)


@contextmanager
def uploading(container: Any, directory: Path, owner: int) -> Iterator[Upload]:
    with tempfile.TemporaryFile() as file:
        with tarfile.open(fileobj=file, mode="w") as archive:
            yield Upload(archive, owner)
        file.seek(0)
        container.put_archive(str(directory), file)


def run_attached(container: Any, stdout: TextIO, translate: Callable[[bytes], bytes] = bytes) -> int:
    """Starts the container, streams its output, and returns its status. Passes on Ctrl-C before raising it."""
    output = container.attach(stream=True, demux=True)
    copying = threading.Thread(target=_copy, args=(output, stdout, translate), daemon=True)
    try:
        with uninterrupted():
            container.start()
            copying.start()
        status = int(container.wait()["StatusCode"])
    except KeyboardInterrupt:
        with suppress(KeyboardInterrupt), ignore_missing():  # a second Ctrl-C ends the wait
            container.kill("SIGINT")
            copying.join(scaled(GRACE_S))
        raise
    copying.join()
    return status


def _copy(output: Any, stdout: TextIO, translate: Callable[[bytes], bytes]) -> None:
    for chunks in output:
        for chunk, stream in zip(chunks, (stdout, sys.stderr), strict=True):
            try:
                stream.buffer.write(translate(chunk or b""))
                stream.buffer.flush()
            except OSError:  # the command must still finish and return its results
                discard_output(stream)
