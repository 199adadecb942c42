"""Executes the examples of the pages on plugins."""

import re
import shlex
from collections.abc import Callable
from itertools import groupby
from typing import Any

import pytest
from examples import PLUGINS, passed, starter_files, without_times
from pages import ROOT, Block, blocks, commands

from kcontroller_chaos.history import read_history
from pytest_kcontroller.testing.selector_rules import POLICIES, RULES, STABLE
from tests.tools.projects import install

GUIDE = ROOT / "docs/1-manual/5-plugins.md"


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_reference_adds_every_kind_of_plugin(docs_project: Callable[..., Any]) -> None:
    """The project has only the page's files and the example selector, and no checkout."""
    project = docs_project([*blocks(*PLUGINS), *starter_files("demote.py")])
    of_other_reasons = {STABLE, *(rule for rule, reason in POLICIES.items() if reason != "offline")}
    passed(project.pytest(), tests=4 + len(RULES.keys() - of_other_reasons))
    for command in commands("kcontroller", ROOT / "docs/2-other-uses/extending.md"):
        ran = project.kcontroller(*command.words[1:])
        status = 1 if "--mutant" in command.words else 0
        assert ran.returncode == status, f"{command.where}: {command.text}\n{ran.stdout}{ran.stderr}"
    (history,) = map(read_history, project.path.glob("runs/watched/*/history"))
    seen = (step.get("node") for step in history.operations() if step["type"] == "ok")
    first, second = (node for node, _ in groupby(seen))
    assert first == history.of("fault.applied")[0]["node"] != second
    page = (project.path / "report/report.html").read_text()
    assert ">Slowest runs</h2>" in page and "<td>ghost</td>" in page and "data:image/png" in page
    judged = [verdicts.read_text() for verdicts in sorted(project.path.glob("runs/ghost/*/verdicts.json"))]
    assert ["isr-not-empty" in text for text in judged] == [False, True]
    command = ("campaign", "run", "ghost.toml", "--plugin", "ghost_broker", "--out", "runs")
    ran = project.kcontroller(*command, "--noop-fault", "ghost_broker")
    assert ran.returncode == 6, "the ghost is seen although there is none:\n" + ran.stdout + ran.stderr


def run_as_shown(project: Any, console: Block, status: int = 0) -> str:
    """Runs the block's command, and returns its output. Every line that the guide shows must be printed."""
    command, *shown = console.text.splitlines()
    _, program, *arguments = shlex.split(command)
    ran = getattr(project, program)(*arguments)
    assert ran.returncode == status, f"{console.where}: {command}\n{ran.stdout}{ran.stderr}"
    printed = [without_duration(line) for line in ran.stdout.splitlines()]
    assert [line for line in shown if line != "..." and without_duration(line) not in printed] == [], ran.stdout
    return ran.stdout


def without_duration(line: str) -> str:
    return without_times(re.sub(r" in [\d.]+ ?s( \(.*\))?", "", line))


def without_figures(text: str) -> str:
    """Masks the numbers and the alignment of a comparison, which any change to the simulator's timing moves."""
    return " ".join(re.sub(r"\d[\d.]*", "N", text).split())


@pytest.fixture
def starter(docs_project: Callable[..., Any]) -> Any:
    """The installed project of Getting started."""
    project = docs_project(starter_files("demote.py", "demote.toml", "pyproject.toml"), "project")
    install(project.path, project.path)
    return project


@pytest.mark.slow
@pytest.mark.simulated
def test_the_check_finds_the_bug_in_the_guides_selector(starter: Any) -> None:
    diff, check, *_ = blocks(GUIDE)
    right, wrong = (line[1:] for line in diff.text.splitlines())
    selector = starter.path / "demote.py"
    selector.write_text(selector.read_text().replace(right, wrong))

    run_as_shown(starter, check, 1)


@pytest.mark.exhaustive
@pytest.mark.simulated
def test_the_guide_hunts_with_the_selector_and_compares_it(starter: Any) -> None:
    (hunt,) = (command for command in commands("kcontroller", GUIDE) if "hunt" in command.words)
    ran = starter.kcontroller(*hunt.words[1:], "--max-runs", "2")
    assert ran.returncode == 0, ran.stdout + ran.stderr

    _diff, _check, comparison, *_ = blocks(GUIDE)
    command, *shown = comparison.text.splitlines()
    ran = starter.kcontroller(*shlex.split(command)[2:])
    assert ran.returncode == 0, ran.stdout + ran.stderr
    printed = without_figures(ran.stdout)
    assert [line for line in shown if line != "..." and without_figures(line) not in printed] == [], ran.stdout


@pytest.mark.slow
@pytest.mark.simulated
def test_the_guides_strategy_passes_its_test(docs_project: Callable[..., Any]) -> None:
    project = docs_project([block for block in blocks(GUIDE) if block.title])
    passed(project.pytest(), tests=1)


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_report_shows_the_bug_in_the_guides_strategy(docs_project: Callable[..., Any]) -> None:
    project = docs_project([block for block in blocks(GUIDE) if block.title])
    check = next(command for command in commands("kcontroller", GUIDE) if {"check", "cordon"} <= set(command.words))
    ran = project.kcontroller(*check.words[1:])
    assert ran.returncode == 0, ran.stdout + ran.stderr

    *_, diff, campaign, report = blocks(GUIDE)
    right, wrong = (line[1:] for line in diff.text.splitlines())
    strategy = project.path / "cordon.py"
    correct = strategy.read_text()
    strategy.write_text(correct.replace(right, wrong))
    run_as_shown(project, campaign, 1)
    printed = run_as_shown(project, report)
    assert " 4: (0,)" in (project.path / "report/report.html").read_text()

    strategy.write_text(correct)
    (repeat,) = re.findall(r"-> kcontroller (campaign run .*)", printed)
    ran = project.kcontroller(*shlex.split(repeat))
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.exhaustive
@pytest.mark.simulated
def test_the_guide_drains_a_broker_and_compares_two_plans(docs_project: Callable[..., Any]) -> None:
    page = blocks(ROOT / "docs/2-other-uses/draining.md")
    project = docs_project([*page, *starter_files("demote.py")])
    *plans, comparison = [block for block in page if block.language == "console"]
    for plan in plans:
        run_as_shown(project, plan)
    command, *shown = comparison.text.splitlines()
    ran = project.kcontroller(*command.split()[2:])
    assert ran.returncode == 0, ran.stdout + ran.stderr
    printed = without_figures(ran.stdout)
    assert [line for line in shown if line != "..." and without_figures(line) not in printed] == [], ran.stdout


VERSIONS = """
from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl


class Earlier(RankingSelector):
    name = "earlier"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        return partition.assignment.replicas.index(broker)


class Changed(Earlier):
    name = "changed"

    def rank(self, partition, broker):
        return RANK


@hookimpl
def kcontroller_leader_selectors():
    return [Earlier, Changed]
"""


@pytest.mark.exhaustive
@pytest.mark.simulated
@pytest.mark.parametrize(
    ("rank", "status"), [("super().rank(partition, broker)", 0), ("broker", 1)], ids=["same", "worse"]
)
def test_the_comparisons_test_fails_only_for_a_worse_plugin(docs_project, rank, status):
    project = docs_project([block for block in blocks() if block.title == "test_no_worse.py"])
    (project.path / "ours.py").write_text(VERSIONS.replace("RANK", rank))

    ran = project.pytest()

    assert ran.returncode == status, ran.stdout + ran.stderr
    assert ("AssertionError: assert ['" in ran.stdout) == bool(status), ran.stdout
