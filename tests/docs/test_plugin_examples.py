"""Executes the examples of the page on plugins."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from examples import EXTENDING, passed
from pages import blocks, commands


def test_a_page_adds_a_selector_a_fault_and_an_invariant(docs_project: Callable[..., Any]) -> None:
    """Without a checkout: the folder has nothing but the files of the page."""
    project = docs_project([block for block in blocks() if block.page == EXTENDING])
    passed(project.pytest(), tests=5)
    for command in commands("kcontroller", EXTENDING):
        ran = project.kcontroller(*command.words[1:])
        assert ran.returncode == 0, f"{command.where}: {command.text}\n{ran.stdout}{ran.stderr}"
    judged = [verdicts.read_text() for verdicts in sorted(project.path.glob("runs/ghost/*/verdicts.json"))]
    assert ["isr-not-empty" in text for text in judged] == [False, True]
    play = ("campaign", "run", "ghost.toml", "--plugin", "ghost_broker", "--out", "runs")
    ran = project.kcontroller(*play, "--noop-fault", "ghost_broker")
    assert ran.returncode == 6, "the ghost is seen although there is none:\n" + ran.stdout + ran.stderr
