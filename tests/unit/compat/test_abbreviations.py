"""An abbreviation of a released flag keeps its meaning when the command gains flags."""

import argparse

import pytest

from pytest_kcontroller import cli
from pytest_kcontroller.cli.parser import NEWER, Parser
from tests.tools.public_surface import snapshot


def commands(parser):
    yield parser
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for inner in action.choices.values():
                yield from commands(inner)


def abbreviations(flags):
    """The flag that each accepted prefix means in a command with these flags."""
    parser = Parser(add_help=False)
    for flag in flags:
        parser.add_argument(flag)
    meanings = {}
    for prefix in {flag[:end] for flag in flags for end in range(len("--x"), len(flag))}:
        matches = parser._get_option_tuples(prefix)
        if len(matches) == 1:
            meanings[prefix] = matches[0][1]
    return meanings | {flag: flag for flag in flags}


def lost(released, current):
    return dict(abbreviations(released).items() - abbreviations(current).items())


def test_no_new_flag_takes_a_released_abbreviation():
    pinned = set(snapshot.read())
    checked = set()
    for command in commands(cli._parser(cli._commands())):
        flags = list(command._option_string_actions)
        released = [flag for flag in flags if f"command {command.prog} {flag}" in pinned]
        assert lost(released, flags) == {}, f"{command.prog}: add the new flag to NEWER in cli/parser.py, or rename it"
        checked.update(released)
    assert {"--version", "--nodes", "--scenarios"} <= checked


@pytest.mark.parametrize("released", ["--topic", "--toxiproxy"])
def test_a_listed_flag_yields_to_every_earlier_one(released, monkeypatch):
    flags = [released, "--tea"]
    assert lost([released], flags) == {"--t": released}
    monkeypatch.setitem(NEWER, "--tea", (0, 10))
    assert lost([released], flags) == {}
