"""Executes the examples of the page on a user's own service."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from examples import without_numbers
from pages import ROOT, blocks, commands


def test_the_page_of_a_service_finds_what_it_says(docs_project: Callable[..., Any]) -> None:
    """A newcomer's folder: the page's files and nothing else. Which node it is, and when, differs each time."""
    page = ROOT / "docs/your-service.md"
    project = docs_project([block for block in blocks(page) if block.title])
    said = ""
    for command in commands("kcontroller", page):
        ran = project.kcontroller(*command.words[1:])
        assert ran.returncode == 1, f"{command.where}: {command.text}\n{ran.stdout}{ran.stderr}"
        said += ran.stdout
    shown = [line for block in blocks(page) if block.language == "console" for line in block.text.splitlines()]
    lines = [without_numbers(line) for line in shown if not line.startswith("$ ")]
    assert [line for line in lines if line not in without_numbers(said).splitlines()] == [], said
