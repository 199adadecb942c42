"""Builds a `Program` from what a user wrote, and rejects what cannot start."""

import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from pytest_kcontroller.cluster.program.command import check_runnable, parse_environment, split_command
from pytest_kcontroller.cluster.program.definition import KILL_MODES, READY_S, SIGNALS, STOP_S, Program
from pytest_kcontroller.cluster.program.errors import InvalidProgramError, check_no_nul
from pytest_kcontroller.cluster.program.placeholders import PLACEHOLDERS, PORT_NAME, Placeholders, escape_named_ports
from pytest_kcontroller.cluster.program.ready import parse_ready
from pytest_kcontroller.cluster.program.templates import read_templates

MAX_PORTS = 16


def parse_program(
    command: str | Sequence[str],
    *,
    image: str = "",
    env: Mapping[str, object] | None = None,
    directory: str = "",
    ready: str = "session",
    ready_s: float = READY_S,
    stop_signal: str = "SIGTERM",
    stop_s: float = STOP_S,
    respawn: bool = False,
    nodes: int | Sequence[int] | None = None,
    ports: Sequence[str] = (),
    templates: Sequence[str | Path] = (),
    user: str = "",
    root: Path | None = None,
    kill_mode: str = "all",
) -> Program:
    """Builds a Program for `nodes`, a count or the ids. `command` is a shell-style string or a list of words.

    Raises InvalidProgramError, also if the executable is missing, so that nothing is started in vain. The contents of
    an `image` are not checked. With an `image`, `templates` are relative to `root`, by default the current directory.
    """
    variables = parse_environment(env or {})
    names = _port_names(ports)
    if not names:
        variables = {name: escape_named_ports(value) for name, value in variables.items()}
        command = (
            escape_named_ports(command) if isinstance(command, str) else [escape_named_ports(str(w)) for w in command]
        )
    known = Placeholders(PLACEHOLDERS, names, range(nodes) if isinstance(nodes, int) else nodes)
    for key, text in (("command", command), *(("env", value) for value in variables.values()), ("ready", ready)):
        known.check(key, text if isinstance(text, str) else " ".join(map(str, text)))
    words = () if image and not command else split_command(command)
    if not isinstance(user, str):
        raise InvalidProgramError("user", f"expected a string, not {type(user).__name__}", f'write "{user}"')
    for key, text in (("image", image), ("directory", directory), ("user", user)):
        check_no_nul(key, [text])
    readiness = parse_ready(ready, names)
    if stop_signal not in SIGNALS:
        raise InvalidProgramError("stop_signal", f"{stop_signal!r} is not a supported stop signal", ", ".join(SIGNALS))
    if kill_mode not in KILL_MODES:
        raise InvalidProgramError("kill_mode", f"{kill_mode!r} is not a kill mode", f"use {' or '.join(KILL_MODES)}")
    base = ((root or Path()) if image else Path(directory)).absolute()
    if not image and not base.is_dir():
        hint = "a relative path starts at the current directory"
        raise InvalidProgramError("directory", f"there is no directory {base}", hint)
    program = Program(
        command=words,
        image=image,
        env=variables,
        directory=directory,
        ready=readiness,
        ready_s=ready_s,
        stop_signal=stop_signal,
        stop_s=stop_s,
        respawn=respawn,
        ports=names,
        templates=read_templates(templates, base, known),
        user=user,
        kill_mode=kill_mode,
        template_directory=str(base) if image and templates else "",
    )
    if not image:
        _check_local(program)
    elif readiness.kind == "command":
        hint = "use a port, a URL, a znode or a log line"
        raise InvalidProgramError("ready", "a readiness command cannot run in the container of an `image`", hint)
    _check_addresses(program)
    return program


def _port_names(ports: Sequence[str]) -> tuple[str, ...]:
    if isinstance(ports, str):
        raise InvalidProgramError("ports", "expected a list of names", f'write ["{ports}"]')
    if len(names := tuple(ports)) > MAX_PORTS:
        raise InvalidProgramError("ports", f"there are {len(names)} names", f"use at most {MAX_PORTS}")
    for name in names:
        if not isinstance(name, str) or not re.fullmatch(PORT_NAME, name):
            hint = 'use lowercase letters, digits and _, starting with a letter, such as "api"; the harness picks the number'
            raise InvalidProgramError("ports", f"{name!r} is not a valid port name", hint)
        if names.count(name) > 1:
            raise InvalidProgramError("ports", f"{name!r} is listed twice", "remove one")
    return names


def _check_local(program: Program) -> None:
    commands = {"command": program.command}
    if program.ready.kind == "command":
        commands["ready"] = split_command(program.ready.argument, key="ready")
    if (account := program.account) is not None:
        account.check_directory(program.cwd)
    for key, words in commands.items():
        executable = check_runnable(words, program.cwd, program.env, key=key)
        if account is not None and executable is not None:
            account.check_executable(key, executable)


def _check_addresses(program: Program) -> None:
    """Rejects a program that is not given ZooKeeper's address, or the port that `ready` waits for."""
    nowhere = "neither the command nor env" + (" nor a template" if program.templates else "")
    if not program.uses("zk"):
        message = f"{nowhere} contains {{zk}}, so the program cannot find ZooKeeper"
        raise InvalidProgramError("command", message, 'pass {zk} as an argument, or set env = { ZK = "{zk}" }')
    if program.advertises and (program.image or sys.platform != "linux"):
        message = "{advertise}, {advertise:NAME} and {peers:NAME} need nodes that are local processes on Linux"
        raise InvalidProgramError("image" if program.image else "command", message, "use {peers} or {peer:N}")
    ready = program.ready
    awaited = (
        {str(ready)} if ready.kind == "port" else Placeholders.used(ready.argument) if ready.kind == "http" else ()
    )
    for suffix in ("", *(f":{name}" for name in program.ports)):
        port = f"port{suffix}"
        peers = f"peers{suffix}"
        if port in awaited and not (program.uses(port) or program.uses(peers) if suffix else program.listens):
            message = f"{nowhere} contains {{{port}}} or {{{peers}}}, so the program does not know where to listen"
            hint = f'pass {{{port}}} as an argument, or set env = {{ PORT = "{{{port}}}" }}'
            raise InvalidProgramError("ready", message, hint)
