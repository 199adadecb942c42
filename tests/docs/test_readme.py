"""The README's selector passes its check, and its comparison with Kafka has the figures of the tests."""

import os
import re

import pytest

from kcontroller_chaos.conformance.recordings import builtin_recordings
from kcontroller_chaos.mutants import kcontroller_mutants
from tests.docs.pages import ROOT, blocks, commands
from tests.fidelity.evaluation import why_not_run
from tests.fidelity.vectors import shared
from tests.tools.programs import run_kcontroller

IGNORES_THE_ISR = """
from pytest_kcontroller.model.election import LeaderChoice


class HighestId:
    name = "highest-id"

    def select(self, partition, reason):
        live = [broker for broker in partition.assignment.replicas if partition.brokers.live(broker)]
        isr = tuple(broker for broker in partition.isr if broker in live)
        return LeaderChoice(max(live), isr) if live else None
"""
"""Replaces the README's class."""


def text_of(page: str) -> str:
    """Returns a page as one line."""
    return " ".join((ROOT / page).read_text("utf-8").split())


@pytest.mark.slow
@pytest.mark.simulated
@pytest.mark.parametrize(
    ("selector", "status", "line"),
    [("", 0, r"0 of \d+ rules failed"), (IGNORES_THE_ISR, 1, "safety: leader 1 is not in the ISR")],
    ids=["as shown", "with a bug"],
)
def test_the_check_accepts_the_readmes_selector_only_without_a_bug(tmp_path, selector, status, line):
    (conftest,) = (block for block in blocks(ROOT / "README.md") if block.title == "conftest.py")
    (check,) = (command for command in commands("kcontroller", ROOT / "README.md") if "check" in command.words)
    (tmp_path / conftest.title).write_text(conftest.text + selector)

    ran = run_kcontroller(*check.words[1:], cwd=tmp_path)

    assert ran.returncode == status, ran.stdout + ran.stderr
    assert re.search(f"(?m)^{line}", ran.stdout), ran.stdout


@pytest.mark.slow
@pytest.mark.simulated
def test_the_hunt_prints_what_its_guide_shows_without_java(tmp_path):
    def without_time(text):
        return re.sub(r"\d{8}T\d{6}", "WHEN", text)

    (console,) = (block for block in blocks(ROOT / "docs/2-other-uses/hunting.md") if block.language == "console")
    command, *shown = console.text.splitlines()
    _prompt, _program, *arguments = command.split()
    arguments += ["--max-seconds", "600", "--shrink-seconds", "600"]  # for a slow machine

    ran = run_kcontroller(*arguments, cwd=tmp_path, env=os.environ | {"KCONTROLLER_JAVA": "/no-java"})

    assert ran.returncode == 1, ran.stdout + ran.stderr
    expected = [without_time(line.removesuffix("...")) for line in shown]
    assert [line for line in expected if line not in without_time(ran.stdout)] == []


def test_the_counts_of_recordings_and_vectors() -> None:
    vectors = [vector for vector in shared() if why_not_run(vector) is None]
    assert f"[{len(builtin_recordings())} recordings]" in text_of("README.md")
    assert f"[{len(vectors):,} test vectors]" in text_of("README.md")


def test_the_count_of_kafkas_own_tests() -> None:
    """Each adapted test starts its docstring with the name of the original."""
    originals = set()
    for file in (ROOT / "tests/fidelity/upstream").glob("test_*.py"):
        originals.update(re.findall(r'"""(\w+Test\.test\w+)', file.read_text("utf-8")))
    assert f"[{len(originals)} of Kafka's own integration tests]" in text_of("README.md")


def test_the_count_of_reintroduced_bugs() -> None:
    """Several mutants can share a bug, such as KAFKA-7235 and KAFKA-7235-broker."""
    names = " ".join(mutant.name for mutant in kcontroller_mutants())
    bugs = set(re.findall(r"KAFKA-\d+", names))
    assert f"reintroduce {len(bugs)} bugs" in text_of("README.md")
