"""Every example in README and docs/ does what the page says."""

import configparser
import json
import re
import subprocess
import tomllib
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from examples import OF_TESTS, of, passed
from pages import PAGES, ROOT, Block, Command, blocks, commands

from kcontroller_chaos.campaign.file import load_campaign
from pytest_kcontroller import cli
from pytest_kcontroller.fixtures.options import OPTIONS
from tests.tools.programs import run_pytest
from tests.tools.required import import_from_ci_group
from tests.tools.tiers import exhaustive

PARSER = cli._parser(cli._commands())


def named(found: Block | Command) -> str:
    return found.where


@pytest.mark.slow
@pytest.mark.parametrize("in_manual", [True, exhaustive(False)], ids=["manual", "other pages"])
def test_the_python_examples_pass(docs_project: Callable[..., Any], in_manual: bool) -> None:
    """The README's example runs in tests/acceptance."""
    in_docs = [block for block in of("python") if block.page != ROOT / "README.md"]
    in_docs = [block for block in in_docs if block.title != "test_no_worse.py"]  # test_plugin_examples.py runs it
    examples = [block for block in in_docs if block.page.is_relative_to(ROOT / "docs/1-manual") == in_manual]
    written = sum(len(re.findall(r"(?m)^ *def test_", block.text)) for block in examples)
    passed(docs_project([*examples, *OF_TESTS]).pytest(), written)


@pytest.mark.parametrize("block", of("toml"), ids=named)
def test_a_campaign_is_valid(block: Block, tmp_path: Path) -> None:
    assert "campaign" in tomllib.loads(block.text), "a part of a campaign cannot be checked: show a whole one"
    file = tmp_path / "campaign.toml"
    file.write_text(block.text)
    campaign = load_campaign(file)
    assert campaign.faults or campaign.generator


@pytest.mark.parametrize("block", [block for block in blocks() if block.language == "ini"], ids=named)
def test_an_ini_file_has_keys_and_values_that_exist(block: Block) -> None:
    parsed = configparser.ConfigParser()
    parsed.read_string(block.text)
    parsers = {option.ini: option.parse for option in OPTIONS}
    parsers |= {"kc_plugins": str, "kc_campaigns": str, "kc_strict_plugins": str, "kc_strict_policies": str}
    for key, value in parsed["pytest"].items():
        if key.startswith("kc_"):
            assert key in parsers
            parsers[key](value)


@pytest.mark.parametrize("command", commands("kcontroller"), ids=named)
def test_kcontroller_command_line_parses(command: Command, capsys: pytest.CaptureFixture[str]) -> None:
    try:
        PARSER.parse_args(command.words[1:])
    except SystemExit as ended:
        pytest.fail(f"{command.text}\n{capsys.readouterr().err}") if ended.code else None


@pytest.mark.slow
def test_the_options_of_all_pytest_command_lines_parse(tmp_path: Path) -> None:
    options = [word for command in commands("pytest") for word in command.words[1:] if word.startswith("-")]
    assert options
    ran = run_pytest("-c", "/dev/null", *options, "--help", cwd=tmp_path)
    assert ran.returncode == 0, ran.stderr


def test_commands_that_are_only_mentioned_exist() -> None:
    known = cli._commands()
    for page in PAGES:
        for name in re.findall(r"`kcontroller ([a-z][a-z-]*)", page.read_text()):
            assert name in known, f"{page.relative_to(ROOT)}: there is no `kcontroller {name}`"


def test_make_targets_in_the_readme_exist(tmp_path: Path) -> None:
    targets = [command.words[1] for command in commands("make", ROOT / "README.md")]
    assert {"demo", "test"} <= set(targets)
    ran = subprocess.run(
        ["make", "-n", *targets, f"VENV={tmp_path}/venv"], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert ran.returncode == 0, ran.stderr
    assert re.search(r"kcontroller campaign run \S*demote\.toml", ran.stdout)
    assert f"{tmp_path}/venv/bin/pytest" in ran.stdout
    assert ran.stdout.count(".[all]") == 1, "both commands share one install of Spark"


def test_every_kind_of_block_is_known() -> None:
    """A block in another language would never be checked. Text blocks are output."""
    seen = Counter(block.language for block in blocks())
    assert set(seen) <= {"python", "toml", "ini", "json", "sql", "console", "text", "diff", "yaml"}, seen
    assert seen["yaml"] == 3, "test_workflow.py runs these workflows and additions"


def test_the_store_query_counts_the_stored_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    duckdb = import_from_ci_group("duckdb")
    (query,) = (block.text for block in blocks() if block.language == "sql")
    (tmp_path / "store").symlink_to(ROOT / "tests/data/stored_stores/format-1")
    monkeypatch.chdir(tmp_path)
    assert duckdb.sql(query).fetchall() == [("stored", "violated", 1)]


def test_json_blocks_parse() -> None:
    for block in blocks():
        if block.language == "json":
            json.loads(block.text)


@pytest.mark.slow
def test_the_controller_guides_contract_passes(docs_project: Callable[..., Any]) -> None:
    files = [block for block in blocks(ROOT / "docs/2-other-uses/own-controller.md") if block.title]
    passed(docs_project(files).pytest(), 2)
