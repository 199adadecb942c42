"""Prepares a node's `{dir}` for a start: its owner and the rendered templates."""

import os
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from pytest_kcontroller.cluster.program import Program
from pytest_kcontroller.cluster.program.accounts import Account
from pytest_kcontroller.cluster.program.templates import Template
from pytest_kcontroller.errors import EnvironmentFailure


def prepare_directory(directory: Path, program: Program, values: Mapping[str, object]) -> None:
    """Raises EnvironmentFailure if a file cannot be written.

    Only the image knows the uid of a container's user, so there everyone gets the owner's permissions instead. On this
    machine, the directory above keeps other users out.
    """
    account = program.account
    shared = bool(program.image) and program.switches_user
    try:
        if account is not None:
            os.chown(directory, account.uid, account.gid)
        if shared:
            directory.chmod(0o777)
        for template in program.templates:
            mode = (template.mode >> 6) * 0o111 if shared else template.mode
            write_template(directory, replace(template, mode=mode), values, account)
    except OSError as error:
        message = f"cannot prepare the node's directory: {error.strerror}"
        raise EnvironmentFailure(message, where=str(error.filename or directory)) from None


def write_template(
    directory: Path, template: Template, values: Mapping[str, object], account: Account | None = None
) -> None:
    """Replaces the file at once, because another copy of the program may be reading it. Raises OSError."""
    draft = directory / f".{template.name}.new"
    draft.unlink(missing_ok=True)  # never writes through a link that the program has put there
    with open(draft, "xb", opener=lambda path, flags: os.open(path, flags, 0o600)) as stream:
        stream.write(template.render(values).encode(errors="surrogateescape"))
        if account is not None:
            os.fchown(stream.fileno(), account.uid, account.gid)
        os.fchmod(stream.fileno(), template.mode)
    draft.replace(directory / template.name)
