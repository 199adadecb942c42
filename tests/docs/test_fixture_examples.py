"""Executes the examples of Getting started, two guides, and the fixture reference."""

import re
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from examples import GETTING_STARTED, OF_TESTS, of, passed, starter_files, without_times
from pages import ROOT, blocks

from tests.tools.projects import install

NEEDS_SERVER = r'\(zookeeper|backends=\["process"\]'


@pytest.mark.slow
def test_fixture_examples_pass_on_sim(docs_project: Callable[..., Any]) -> None:
    """Except those that use a real server."""
    pages = (
        ROOT / "docs/1-manual/3-fixtures.md",
        ROOT / "docs/3-reference/applications.md",
        ROOT / "docs/3-reference/fixtures.md",
        ROOT / "docs/3-reference/pytest.md",
        ROOT / "docs/2-other-uses/kafka-records.md",
        ROOT / "docs/3-reference/nodes.md",
    )
    examples = [block for block in of("python") if block.page in pages and not re.search(NEEDS_SERVER, block.text)]
    ran = docs_project([*examples, *OF_TESTS]).pytest("--kc-backend=sim")
    passed(ran, tests=14)


@pytest.mark.slow
def test_the_linked_examples_pass_outside_the_checkout(docs_project: Callable[..., Any]) -> None:
    project = docs_project([])
    sources = []
    for example in (ROOT / "docs/examples/upstream").glob("*.py"):
        shutil.copy(example, project.path)
        sources.append(example.read_text())
    text = "\n".join(sources)
    # In an editable install, the checkout's tests can be imported from anywhere.
    imported = set(re.findall(r"(?m)^(?:from|import) ([\w.]+)", text))
    assert imported <= {"contextlib", "pytest", "pytest_kcontroller", "pytest_kcontroller.errors"}
    assert "kcluster.backend" not in text

    ran = project.pytest("--strict-markers")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "skipped" not in ran.stdout
    assert "\nkcontroller: " not in ran.stdout.partition("collected")[2], "an example causes a note"

    collected = project.pytest("--strict-markers", "--collect-only", "--kc-backend=process")
    assert collected.returncode == 0, collected.stdout + collected.stderr


@pytest.mark.slow
@pytest.mark.simulated
def test_getting_started_and_the_campaign_guide_print_what_they_show(docs_project: Callable[..., Any]) -> None:
    project = docs_project([])
    project.path /= "project"  # only its parent is on PYTHONPATH
    project.path.mkdir()
    assert walk_through(project, GETTING_STARTED) == [0, 0, 0, 0]
    assert walk_through(project, ROOT / "docs/1-manual/6-campaigns.md") == [1, 0, 0]
    assert walk_through(project, ROOT / "docs/1-manual/7-ci.md") == [0]


@pytest.mark.parametrize("name", ["demote.py", "demote.toml"])
def test_getting_started_shows_the_files_of_the_demo(name: str) -> None:
    (block,) = starter_files(name)
    assert block.text == (ROOT / "docs/examples/demote" / name).read_text()


def expanded(word: str, directory: Path) -> str:
    return str(min(directory.glob(word)).relative_to(directory)) if "*" in word else word


def walk_through(project: Any, page: Path) -> list[int]:
    """Saves the files and runs the commands in page order, and returns the exit statuses."""
    seen = []
    for block in blocks(page):
        if block.language != "console":
            (project.path / (block.title or "test_failover.py")).write_text(block.text)
            if block.title == "pyproject.toml":
                install(project.path, project.path.parent)
            continue
        command, *shown = block.text.splitlines()
        _, program, *arguments = shlex.split(re.sub(r"\d{8}T\d{6}", "*", command))
        ran = getattr(project, program)(*(expanded(word, project.path) for word in arguments))
        seen.append(ran.returncode)
        assert shown, block.where
        printed = map(_stable, ran.stdout.splitlines())  # an iterator, so the order is checked too
        for line in shown:
            assert line == "..." or _stable(line) in printed, f"{block.where}: {line}\n{ran.stdout}{ran.stderr}"
    return seen


def _stable(line: str) -> str:
    """Masks elapsed times and timestamps, and the padding that depends on the terminal's width."""
    line = without_times(re.sub(r"in [\d.]+ ?s( \([\d:]+\))?", "in N s", line))
    return re.sub(r"([ =_-])\1+", r"\1", line).strip()
