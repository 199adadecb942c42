"""The argument parsers of `kcontroller` and its commands."""

import argparse
from collections.abc import Iterator

from pytest_kcontroller import cli


def leaves(parser: argparse.ArgumentParser) -> Iterator[argparse.ArgumentParser]:
    """The parsers that have no subcommands."""
    subparsers = [action for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
    if not subparsers:
        yield parser
    for action in subparsers:
        for child in action.choices.values():
            yield from leaves(child)


PARSER = cli._parser(cli._commands())
COMMANDS = {parser.prog: parser for parser in leaves(PARSER)}
