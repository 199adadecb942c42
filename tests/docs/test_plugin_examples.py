"""Executes the examples of the pages on plugins."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from examples import EXTENDING, passed
from pages import ROOT, Block, blocks, commands

GUIDE = ROOT / "docs/guides/plugins.md"
CAMPAIGN = """\
topics = [{ name = "orders", partitions = 3, replication_factor = 3 }]
faults = [{ kind = "kill", target = "node:0", at_s = 1, duration_s = 3 }]

[campaign]
name = "least-loaded"
duration_s = 5

[cluster]
selectors = { offline = "least-loaded" }
"""
"""The reader's own campaign file, which the guide does not show."""


def test_a_page_adds_a_selector_a_fault_and_an_invariant(docs_project: Callable[..., Any]) -> None:
    """The project has only the page's files, and no checkout."""
    project = docs_project([block for block in blocks() if block.page == EXTENDING])
    passed(project.pytest(), tests=5)
    for command in commands("kcontroller", EXTENDING):
        ran = project.kcontroller(*command.words[1:])
        assert ran.returncode == 0, f"{command.where}: {command.text}\n{ran.stdout}{ran.stderr}"
    judged = [verdicts.read_text() for verdicts in sorted(project.path.glob("runs/ghost/*/verdicts.json"))]
    assert ["isr-not-empty" in text for text in judged] == [False, True]
    command = ("campaign", "run", "ghost.toml", "--plugin", "ghost_broker", "--out", "runs")
    ran = project.kcontroller(*command, "--noop-fault", "ghost_broker")
    assert ran.returncode == 6, "the ghost is seen although there is none:\n" + ran.stdout + ran.stderr


def run_as_shown(project: Any, console: Block, status: int) -> None:
    """Runs the block's pytest command. Every line that the guide shows must be printed."""
    command, *shown = console.text.splitlines()
    ran = project.pytest(*command.split()[2:])
    assert ran.returncode == status, f"{console.where}: {command}\n{ran.stdout}{ran.stderr}"
    printed = [without_duration(line) for line in ran.stdout.splitlines()]
    assert [line for line in shown if without_duration(line) not in printed] == [], ran.stdout


def without_duration(line: str) -> str:
    return re.sub(r" in [\d.]+s.*", "", line)


def test_the_guides_selector_fails_in_a_cluster_and_is_fixed(docs_project: Callable[..., Any]) -> None:
    project = docs_project([block for block in blocks(GUIDE) if block.title])
    unit, failing, fixed = [block for block in blocks(GUIDE) if block.language == "console"]
    run_as_shown(project, unit, status=0)
    run_as_shown(project, failing, status=1)

    (fix,) = [block for block in blocks(GUIDE) if block.language == "python" and not block.title]
    selector = project.path / "least_loaded.py"
    selector.write_text(selector.read_text().replace("isr = partition.isr\n", fix.text))
    run_as_shown(project, fixed, status=0)

    (project.path / "my-campaign.toml").write_text(CAMPAIGN)
    (command,) = commands("kcontroller", GUIDE)
    ran = project.kcontroller(*command.words[1:])
    assert ran.returncode == 0, ran.stdout + ran.stderr
