"""Describes and validates a user's program that runs as the nodes."""

from pytest_kcontroller.cluster.program.command import SCRIPTS, SHELLS
from pytest_kcontroller.cluster.program.definition import (
    BUILTIN_ONLY_KEYS,
    PEERS_HINT,
    READY_S,
    SIGNALS,
    STOP_S,
    Program,
)
from pytest_kcontroller.cluster.program.errors import NO_NUL, InvalidProgramError
from pytest_kcontroller.cluster.program.parsing import parse_program
from pytest_kcontroller.cluster.program.placeholders import PLACEHOLDERS, substitute
from pytest_kcontroller.cluster.program.ready import READY, Ready

__all__ = [
    "BUILTIN_ONLY_KEYS",
    "NO_NUL",
    "PEERS_HINT",
    "PLACEHOLDERS",
    "READY",
    "READY_S",
    "SCRIPTS",
    "SHELLS",
    "SIGNALS",
    "STOP_S",
    "InvalidProgramError",
    "Program",
    "Ready",
    "parse_program",
    "substitute",
]
