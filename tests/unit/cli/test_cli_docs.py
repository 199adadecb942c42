"""docs/3-reference/cli.md documents every command with an example, and a docstring every key of a view file."""

import argparse
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from pytest_kcontroller import cli
from pytest_kcontroller.cli.catalogues import view_file

DOCS = Path(__file__).parents[3] / "docs"
PAGE = (DOCS / "3-reference/cli.md").read_text()


def names(parser: argparse.ArgumentParser) -> Iterator[str]:
    subparsers = [action for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
    if not subparsers:
        yield parser.prog.removeprefix("kcontroller ")
    for action in subparsers:
        for child in action.choices.values():
            yield from names(child)


COMMANDS = sorted(names(cli._parser(cli._commands())))


def test_each_section_is_about_a_command() -> None:
    assert set(re.findall(r"^## `(.+)`$", PAGE, re.MULTILINE)) <= set(COMMANDS)


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_has_an_example(name: str) -> None:
    """It is in the command's section, or else in the list of the commands without one."""
    title = f"## `{name}`\n" if f"## `{name}`\n" in PAGE else "## Commands that need no further rules\n"
    section = PAGE.partition(title)[2].partition("\n## ")[0]
    assert re.search(rf"^    kcontroller {name}( |$)", section, re.MULTILINE)


@pytest.mark.parametrize("name", COMMANDS)
def test_the_help_has_the_exit_statuses(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        cli._parser(cli._commands()).parse_args([*name.split(), "--help"])
    assert re.search(r"^exit status: (0|130) ", capsys.readouterr().out, re.MULTILINE)


def test_every_key_of_the_example_view_is_explained() -> None:
    view = json.loads((DOCS / "examples" / "view.json").read_text())
    table = view_file.__doc__ or ""
    keys = [key for key in view if key != "assignment"]
    keys += [f"assignment.{key}" for key in view["assignment"]]
    keys += sorted({f"brokers[].{key}" for broker in view["brokers"] for key in broker})
    assert [key for key in keys if f"`{key}`" not in table] == []
