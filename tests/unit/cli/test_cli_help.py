"""Each command's `--help` has examples that it accepts, and lists its exit statuses."""

import re
import shlex

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.catalogue.loading import MUTANTS
from pytest_kcontroller import cli
from pytest_kcontroller.plugin.manager import load_plugins
from tests.tools.cli_parsers import COMMANDS, PARSER


@pytest.mark.parametrize("name", COMMANDS)
def test_help_examples_parse(name: str) -> None:
    text = COMMANDS[name].format_help()
    examples = re.findall(r"^  (kcontroller .*)$", text, re.MULTILINE)
    assert examples, text
    assert any(example.startswith(f"{name} ") or example == name for example in examples), examples
    for example in examples:
        command = example.partition(" && ")[0]
        PARSER.parse_args(shlex.split(command, comments=True)[1:])  # raises SystemExit if argparse rejects it
    assert re.search(r"^exit status: \d", text, re.MULTILINE), text


@pytest.mark.slow
@pytest.mark.parametrize("name", ["campaign run", "campaign plan", "hunt", "replay"])
def test_help_examples_use_a_supported_backend(name: str) -> None:
    text = COMMANDS[f"kcontroller {name}"].format_help()
    for example in re.findall(r"^  (kcontroller .*)$", text, re.MULTILINE):
        arguments = PARSER.parse_args(shlex.split(example, comments=True)[1:])
        files = [getattr(arguments, one) for one in ("file", "what") if hasattr(arguments, one)]
        for file in (file for file in getattr(arguments, "files", files) if not file.is_relative_to("runs")):
            campaign = load_campaign(file)
            simulated = backends.simulated().name if name == "hunt" else None
            chosen = simulated or getattr(arguments, "backend", None) or backends.first_supporting(campaign).name
            assert chosen in [one.name for one in backends.supporting(campaign)], example
            load_plugins(builtin=[MUTANTS]).mutant(getattr(arguments, "mutant", None))


@pytest.mark.parametrize("name", COMMANDS)
def test_help_fits_a_terminal(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "100")
    assert [line for line in COMMANDS[name].format_help().splitlines() if len(line) > 118] == []


def test_overview_lists_every_command_once() -> None:
    commands = cli._commands()
    overview = PARSER.format_help()
    for name, module in commands.items():
        assert overview.count(f"\n  {name:<14}{module.HELP}\n") == 1


@pytest.mark.parametrize("words", ["campaign run a.toml", "replay a.toml", "hunt a.toml", "report runs"])
@pytest.mark.parametrize("option", ["-o", "--out"])
def test_output_option_is_the_same_for_every_command(words: str, option: str) -> None:
    assert str(PARSER.parse_args([*words.split(), option, "there"]).out) == "there"


def test_prints_the_version(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        cli.main(["--version"])
    assert ended.value.code == 0
    assert re.fullmatch(r"pytest-kcontroller \d+\.\d+\.\d+(\.dev\d+)?\n", capsys.readouterr().out)
