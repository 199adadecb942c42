"""Executes the examples of the pages on a user's own service."""

import re
import shutil
import subprocess
from collections.abc import Callable
from typing import Any

import pytest
from examples import passed, without_numbers
from pages import ROOT, Block, blocks

GUIDE = ROOT / "docs/2-other-uses/service-guide.md"
REFERENCE = ROOT / "docs/2-other-uses/service-nodes.md"
FILES = [block for block in blocks(GUIDE) if block.title]
CONSOLE = [block for block in blocks(GUIDE) if block.language == "console"]


def run_as_shown(project: Any, console: Block, status: int) -> subprocess.CompletedProcess[str]:
    """Runs the block's command and compares its output. Node numbers and times differ between runs."""
    command, *shown = console.text.splitlines()
    _prompt, program, *arguments = command.split()
    ran: subprocess.CompletedProcess[str] = getattr(project, program)(*arguments)
    assert ran.returncode == status, f"{console.where}: {command}\n{ran.stdout}{ran.stderr}"
    printed = without_numbers(re.sub(r" \(\d+:\d+:\d+\)", "", ran.stdout)).splitlines()  # pytest adds (0:01:02)
    assert [line for line in shown if without_numbers(line) not in printed] == [], ran.stdout
    return ran


@pytest.mark.slow
def test_the_guides_failover_test_passes(docs_project: Callable[..., Any]) -> None:
    passed(run_as_shown(docs_project(FILES), CONSOLE[0], status=0), tests=1)


@pytest.mark.exhaustive
def test_the_guides_campaign_finds_a_split_brain(docs_project: Callable[..., Any]) -> None:
    run_as_shown(docs_project(FILES), CONSOLE[1], status=1)


@pytest.mark.exhaustive
def test_the_guides_campaign_holds_with_an_epoch(docs_project: Callable[..., Any]) -> None:
    project = docs_project(FILES)
    (fix,) = [block for block in blocks(GUIDE) if block.language == "python" and not block.title]
    service = project.path / "service.py"
    service.write_text(service.read_text().partition("def look")[0] + fix.text)
    run_as_shown(project, CONSOLE[2], status=0)


@pytest.mark.exhaustive
def test_a_partition_between_nodes_gives_two_leaders(docs_project: Callable[..., Any]) -> None:
    (console,) = [block for block in blocks(REFERENCE) if block.language == "console"]
    project = docs_project([])
    shutil.copytree(ROOT / "docs/examples/peers", project.path, dirs_exist_ok=True)
    run_as_shown(project, console, status=1)
