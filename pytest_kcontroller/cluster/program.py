"""Describes and validates a user's program that runs as the nodes: its command, readiness check and stop signal."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import signal
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from pytest_kcontroller.cluster.capabilities import CONTAINERS, PEERS, PROGRAM_CAPABILITIES, Capability
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.suggestions import nearest

PLACEHOLDERS: Mapping[str, str] = {
    "zk": "ZooKeeper's HOST:PORT over the node's own link; comma-separated for an ensemble",
    "id": "the node's id; from 0, unless `nodes` lists the ids",
    "rack": "the node's rack, or an empty string if it has none",
    "port": "a dedicated port on 127.0.0.1 to listen on; in containers, the same port on each container's address",
    "peers": "0=HOST:PORT,1=HOST:PORT,... for all nodes, over this node's links; its own entry is its listen address",
    "peer:N": "the HOST:PORT of node N in `{peers}`",
    "dir": "a dedicated directory that persists across restarts",
    "python": "the Python interpreter that runs kcontroller or pytest; `python3` in a container",
    "session_timeout_ms": "the cluster's session timeout, to request from ZooKeeper",
}
"""The placeholders that are substituted in `command`, `env` and `ready`."""
BUILTIN_ONLY_KEYS = ("log_dirs", "assignment", "selectors", "plugin_limit_s", "kafka_compat", "mutant", "config")
"""Cluster settings that do not apply to a user's program."""
PEERS_HINT = "use {peers} in its command or env"
"""The hint for a fault that needs links between the program's nodes."""
READY: Mapping[str, str] = {
    "session": "the node has a ZooKeeper session",
    "znode": "the znode exists; if it is ephemeral and its path contains {id}, the node's own session must own it",
    "port": "the node's {port} accepts connections",
    "log": "the node has printed a line that contains this string",
}
SIGNALS = ("SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2")
READY_S, STOP_S = 30.0, 10.0
NO_NUL = "contains a NUL character, which cannot be passed to a process"

SHELLS = ("sh", "bash", "dash", "zsh")
_VARIABLE = re.compile(r"\$\{?[A-Za-z_]\w*\}?|^~(?=/|$)")
_NAME = r"[a-z_]+|peer:\d+|python[\d.]+"
"""Matches the names of placeholders in a command. Other names with digits, as in `${x1}`, are left to the program."""
_PLACEHOLDER = re.compile(rf"\{{\{{({_NAME})\}}\}}|\{{({_NAME})\}}")
_UNCLOSED = re.compile(
    rf"\{{({'|'.join(name for name in PLACEHOLDERS if name != 'peer:N')}|peer:\d+)\b(?=[^{{}}]*(?:\{{|$))"
)
"""Matches a placeholder without its closing brace."""
_SHELL_OPERATOR = re.compile(r"[|&;]|\|\||&&|\|&|;;|\d*[<>].*|&>.*", re.DOTALL)
"""Matches a shell operator or redirection."""
SCRIPTS = (".py", ".js", ".mjs", ".cjs", ".ts", ".rb", ".pl", ".php", ".sh", ".jar")


class InvalidProgramError(UsageError):
    """`key` names the invalid field of `Program`."""

    def __init__(self, key: str, message: str, hint: str) -> None:
        self.key = key
        super().__init__(message, where=f"`{key}`", hint=hint)


@dataclass(frozen=True, slots=True)
class Ready:
    """A readiness check: a key of READY, and its argument (a znode path or a string)."""

    kind: str
    argument: str = ""

    def __str__(self) -> str:
        return f"{self.kind}:{self.argument}" if self.argument else self.kind


@dataclass(frozen=True, slots=True, kw_only=True)
class Program:
    """A user's program. Strings may contain PLACEHOLDERS in braces.

    `command` runs without a shell in `directory`, by default the current one. With `image`, each node is a container,
    and both override the image's defaults. `ready_s` and `stop_s` are the unscaled timeouts for start-up and for
    exiting after `stop_signal`.
    """

    command: tuple[str, ...]
    image: str = ""
    env: Mapping[str, str] = field(default_factory=dict)
    directory: str = ""
    ready: Ready = field(default_factory=lambda: Ready("session"))
    ready_s: float = READY_S
    stop_signal: str = "SIGTERM"
    stop_s: float = STOP_S
    respawn: bool = False
    """Restart a node that exits unexpectedly, as systemd and Kubernetes do."""

    @property
    def signal(self) -> signal.Signals:
        return signal.Signals[self.stop_signal]

    @property
    def description(self) -> dict[str, object]:
        """The description for run.json. It omits environment values, which may be secrets."""
        return {
            "command": list(self.command),
            **({"image": self.image} if self.image else {}),
            "env": sorted(self.env),
            "directory": self.directory if self.image else str(self.cwd),
            "ready": str(self.ready),
            "stop_signal": self.stop_signal,
            "respawn": self.respawn,
        }

    def uses(self, placeholder: str) -> bool:
        """Returns True if the command or the environment uses this placeholder."""
        texts = (*self.command, *self.env.values())
        return any(_placeholder(found) == placeholder for text in texts for found in _PLACEHOLDER.finditer(text))

    @property
    def capabilities(self) -> tuple[Capability[object], ...]:
        """The capabilities of a cluster that runs this program. Links between nodes need a peer placeholder."""
        contained = (CONTAINERS,) if self.image else ()
        linked = (PEERS,) if self.uses("peers") or self.uses("peer:N") else ()
        return (*PROGRAM_CAPABILITIES, *contained, *linked)

    @property
    def shell_syntax_hint(self) -> str:
        """A hint if the command contains syntax that only a shell expands, and otherwise ""."""
        found = next((found[0] for word in self.command if (found := _VARIABLE.search(word)) is not None), None)
        if found is None or (self.command and Path(self.command[0]).name in SHELLS):
            return ""
        return f'the command runs without a shell, so {found} is not expanded: write the path, or use sh -c "exec ..."'

    @property
    def missing_script_hint(self) -> str:
        """A hint if the command names a script that is not in the working directory, and otherwise ""."""
        names = (word for word in self.command[1:] if Path(word).suffix in SCRIPTS and not _PLACEHOLDER.search(word))
        missing = next((name for name in names if not (self.cwd / name).exists()), None)
        if self.image or missing is None:
            return ""
        return f"{missing!r} was not found in the working directory {self.cwd}: set `directory` to change it"

    @property
    def listens(self) -> bool:
        """True if the program is given an address to listen on."""
        return any(map(self.uses, ("port", "peers", "peer:N")))

    @property
    def cwd(self) -> Path:
        return Path(self.directory or ".").absolute()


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
) -> Program:
    """Builds a Program for `nodes`, a count or the ids. `command` is a shell-style string or a list of words.

    Raises InvalidProgramError, also if the executable is missing, so that nothing is started in vain. The contents of
    an `image` are not checked.
    """
    variables, ids = _environment(env or {}), range(nodes) if isinstance(nodes, int) else nodes
    for key, text in (("command", command), *(("env", value) for value in variables.values()), ("ready", ready)):
        _check_placeholders(key, text if isinstance(text, str) else " ".join(map(str, text)), ids)
    words = () if image and not command else _words(command)
    for key, texts in (("command", words), ("image", (image,)), ("directory", (directory,))):
        _check_no_nul(key, texts)
    program = Program(
        command=words,
        image=image,
        env=variables,
        directory=directory,
        ready=_ready(ready),
        ready_s=ready_s,
        stop_signal=stop_signal,
        stop_s=stop_s,
        respawn=respawn,
    )
    if stop_signal not in SIGNALS:
        raise InvalidProgramError("stop_signal", f"{stop_signal!r} is not a supported stop signal", ", ".join(SIGNALS))
    if not image:
        _check_local(program)
    if not program.uses("zk"):
        message = "neither the command nor env contains {zk}, so the program cannot find ZooKeeper"
        raise InvalidProgramError("command", message, 'pass {zk} as an argument, or set env = { ZK = "{zk}" }')
    if program.ready.kind == "port" and not program.listens:
        message = "neither the command nor env contains {port} or {peers}, so the program does not know where to listen"
        raise InvalidProgramError("ready", message, 'pass {port} as an argument, or set env = { PORT = "{port}" }')
    return program


def _environment(env: Mapping[str, object]) -> dict[str, str]:
    """Validates names and values without converting them. Errors omit the values, which may be secrets."""
    variables: dict[str, str] = {}
    for name, value in env.items():
        if not isinstance(name, str) or not name or {"=", "\0"} & set(name):
            message = f"{name!r} is not a valid variable name"
            raise InvalidProgramError("env", message, "use a non-empty string without = or NUL")
        if not isinstance(value, str):
            message = f"the value of {name} must be a string, not {type(value).__name__}"
            raise InvalidProgramError("env", message, f'write it in quotes: {name} = "..."')
        if "\0" in value:
            raise InvalidProgramError("env", f"the value of {name} {NO_NUL}", "remove it")
        variables[name] = value
    return variables


def _check_no_nul(key: str, texts: Sequence[str]) -> None:
    if found := next((text for text in texts if "\0" in text), None):
        raise InvalidProgramError(key, f"{found!r} {NO_NUL}", "remove it")


def _check_local(program: Program) -> None:
    if not program.cwd.is_dir():
        raise InvalidProgramError(
            "directory", f"there is no directory {program.cwd}", "a relative path starts at the current directory"
        )
    _check_executable(program)
    if (file := _jar(program.command)) and not _PLACEHOLDER.search(file) and not (program.cwd / file).exists():
        hint = (
            program.shell_syntax_hint
            or "a relative path starts at the current directory: build the file, or check its name"
        )
        raise InvalidProgramError("command", f"there is no file {file!r} in {program.cwd}", hint)


def _jar(words: Sequence[str]) -> str:
    """Returns the file in `java -jar FILE`, or "" for any other command."""
    return words[words.index("-jar") + 1] if Path(words[0]).name == "java" and "-jar" in words[:-1] else ""


def substitute(text: str, values: Mapping[str, object]) -> str:
    """Replaces the placeholders with `values`. `{{id}}` gives a literal `{id}`."""
    return _PLACEHOLDER.sub(lambda found: f"{{{found[1]}}}" if found[1] else str(values.get(found[2], found[0])), text)


def _placeholder(found: re.Match[str]) -> str | None:
    """Returns the key in PLACEHOLDERS for a match, or None for escaped braces."""
    name: str | None = found[2]
    return "peer:N" if name is not None and name.startswith("peer:") else name


def _check_placeholders(key: str, text: str, ids: Sequence[int] | None) -> None:
    for found in _PLACEHOLDER.finditer(text):
        if (placeholder := _placeholder(found)) is None:
            continue
        if placeholder not in PLACEHOLDERS:
            hint = f"{nearest(placeholder, PLACEHOLDERS)}; for literal braces write {{{{{placeholder}}}}}"
            raise InvalidProgramError(key, f"unknown placeholder {{{placeholder}}}", hint)
        if placeholder == "peer:N" and ids is not None and found[2] not in [f"peer:{node}" for node in ids]:
            known = f"0 to {len(ids) - 1}" if list(ids) == list(range(len(ids))) else ", ".join(map(str, ids))
            hint = f"node ids are {known}; {{peers}} also includes nodes that join later"
            raise InvalidProgramError(key, f"{{{found[2]}}} names an unknown node: the cluster has {len(ids)}", hint)
    if unclosed := _UNCLOSED.search(_PLACEHOLDER.sub("", text)):
        name = unclosed[1]
        raise InvalidProgramError(key, f"{{{name} has no closing brace", f"write {{{name}}}")


def _words(command: str | Sequence[str]) -> tuple[str, ...]:
    try:
        words = tuple(shlex.split(command)) if isinstance(command, str) else tuple(map(str, command))
    except ValueError as error:
        raise InvalidProgramError("command", f"cannot parse {command!r}: {error}", "quote it as in a shell") from None
    if not words or not words[0]:
        raise InvalidProgramError("command", "the command is empty", "write a program and its arguments")
    if isinstance(command, str) and (found := next(filter(_SHELL_OPERATOR.fullmatch, _quoted_words(command)), None)):
        hint = 'wrap shell syntax in sh -c "exec ...", or quote it if it is an argument'
        raise InvalidProgramError(
            "command", f"the command runs without a shell, so {found!r} would be passed as an argument", hint
        )
    return words


def _quoted_words(command: str) -> list[str]:
    """Splits the command but keeps the quotes, so that a quoted operator counts as an argument."""
    try:
        return shlex.split(command, posix=False)
    except ValueError:  # non-POSIX mode cannot parse this quoting, so skip the check
        return []


def _ready(text: str) -> Ready:
    kind, colon, argument = text.partition(":")
    if kind not in READY:
        raise InvalidProgramError("ready", f"{text!r} is not a valid readiness check", nearest(kind, READY))
    example = {"znode": "znode:/a/path", "log": "log:some text"}.get(kind, kind)
    if (kind in ("znode", "log")) is not bool(argument) or (colon and not argument):
        raise InvalidProgramError("ready", f"{text!r} is not a valid readiness check", f"write {example!r}")
    if kind == "znode" and not argument.startswith("/"):
        raise InvalidProgramError("ready", f"{argument!r} is not a valid znode path", f"write {example!r}")
    if kind == "znode" and {*"{}"} & {*_PLACEHOLDER.sub("", argument)}:
        raise InvalidProgramError(
            "ready", f"{argument!r} has an unmatched brace", "write {id}, or {{id}} for literal braces"
        )
    return Ready(kind, argument)


def _check_executable(program: Program) -> None:
    if _PLACEHOLDER.search(name := substitute(program.command[0], {"python": sys.executable})):
        return
    search_path = program.env.get("PATH", os.environ.get("PATH", os.defpath))
    file = str(program.cwd / name) if os.sep in name else name
    if shutil.which(file, path=search_path) is not None:
        return
    if os.sep in name and Path(file).exists():
        raise InvalidProgramError("command", f"{file} is not executable", "chmod +x, or put its interpreter first")
    where = f"in {program.cwd}" if os.sep in name else "on PATH"
    hint = program.shell_syntax_hint or "build it, or check its name"
    raise InvalidProgramError("command", f"there is no program {name!r} {where}", hint)
