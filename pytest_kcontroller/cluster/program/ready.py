"""Parses `ready`, the readiness check of a program."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pytest_kcontroller.cluster.program.command import split_command
from pytest_kcontroller.cluster.program.errors import InvalidProgramError
from pytest_kcontroller.cluster.program.placeholders import PLACEHOLDER
from pytest_kcontroller.utils.suggestions import nearest

READY: Mapping[str, str] = {
    "session": "the node has a ZooKeeper session",
    "znode": "the znode exists; if it is ephemeral and its path contains {id}, the node's own session must own it",
    "port": "the node's {port} accepts connections; `port:NAME` checks a named port",
    "log": "the node has printed a line that contains this string",
    "command": "this command exits with status 0",
    "http": "a GET of this `http://127.0.0.1:PORT/PATH` returns a 2xx status",
}
_EXAMPLES = {
    "znode": "znode:/a/path",
    "log": "log:some text",
    "command": "command:./is-ready {port}",
    "http": "http://127.0.0.1:{port}/health",
}
"""An example of each check that requires an argument."""
_URL = re.compile(r"//(127\.0\.0\.1|localhost|\[::1\]):(\{port(:[\w/-]+)?\}|(?P<number>[0-9]{1,5}))([/?].*)?")


@dataclass(frozen=True, slots=True)
class Ready:
    """A readiness check: a key of READY, and its argument (the text after the first colon)."""

    kind: str
    argument: str = ""

    @property
    def words(self) -> tuple[str, ...]:
        """The words of a command, or else the one argument."""
        return split_command(self.argument, key="ready") if self.kind == "command" else (self.argument,)

    def __str__(self) -> str:
        return f"{self.kind}:{self.argument}" if self.argument else self.kind


def parse_ready(text: str, ports: Sequence[str]) -> Ready:
    """Raises InvalidProgramError. `ports` are the program's named ports."""
    kind, colon, argument = text.partition(":")
    invalid = f"{text!r} is not a valid readiness check"
    if kind not in READY:
        hint = "use http://, or command:curl -fk URL" if kind == "https" else nearest(kind, READY)
        raise InvalidProgramError("ready", invalid, hint)
    example = f"write {_EXAMPLES.get(kind, kind)!r}"
    if (not argument and (colon or kind in _EXAMPLES)) or (argument and kind == "session"):
        raise InvalidProgramError("ready", invalid, example)
    if kind == "port" and argument and argument not in ports:
        hint = f"name one of `ports`; {nearest(argument, ports)}" if ports else example
        raise InvalidProgramError("ready", invalid, hint)
    if kind == "znode" and not argument.startswith("/"):
        raise InvalidProgramError("ready", f"{argument!r} is not a valid znode path", example)
    if kind == "znode" and {*"{}"} & {*PLACEHOLDER.sub("", argument)}:
        hint = "write {id}, or {{id}} for literal braces"
        raise InvalidProgramError("ready", f"{argument!r} has an unmatched brace", hint)
    if kind == "http" and not ((url := _URL.fullmatch(argument)) and 0 < int(url["number"] or 1) < 1 << 16):
        raise InvalidProgramError("ready", f"{text!r} is not the URL of a port on the node's loopback address", example)
    if kind == "command":
        split_command(argument, key="ready")
    return Ready(kind, argument)
