"""Helpers for the tests that execute the examples of the docs."""

import re
import subprocess

from pages import ROOT, Block, blocks

PLUGINS = [
    ROOT / "docs/3-reference/plugins.md",
    ROOT / "docs/3-reference/plugin-checks.md",
    ROOT / "docs/2-other-uses/extending.md",
]
GETTING_STARTED = ROOT / "docs/1-manual/4-getting-started.md"
WALK_THROUGHS = [
    GETTING_STARTED,
    ROOT / "docs/1-manual/5-plugins.md",
    ROOT / "docs/1-manual/6-campaigns.md",
    ROOT / "docs/1-manual/7-ci.md",
    ROOT / "docs/2-other-uses/draining.md",
    ROOT / "docs/2-other-uses/service-guide.md",
]
"""The guides whose later blocks change the files of earlier ones. Each has its own test."""
OF_TESTS = [block for block in blocks(ROOT / "docs/3-reference/pytest.md") if block.language == "toml" and block.title]
"""Campaign files that the fixture examples use."""


def of(language: str, *, plugins: bool = False) -> list[Block]:
    """The blocks in this language, except those of walk-throughs and named test files, which have their own tests."""
    found = [b for b in blocks() if b.language == language and (b.page in PLUGINS) is plugins]
    own_test = [b for b in found if b.page in WALK_THROUGHS or (b.title or "").startswith("test_")]
    return [b for b in found if b not in own_test]


def starter_files(*names: str) -> list[Block]:
    """These files of Getting started."""
    return [block for block in blocks(GETTING_STARTED) if block.title in names]


def passed(ran: subprocess.CompletedProcess[str], tests: int) -> None:
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert re.search(rf"\b{tests} passed", ran.stdout), f"{tests} tests are on the pages:\n{ran.stdout}"


def without_numbers(text: str) -> str:
    return re.sub(r"0x[0-9a-f]+|\d[\d.T]*", "N", text)


def without_times(text: str) -> str:
    """Masks durations and timestamps, and the suffix of a run that starts in the same second as another."""
    return re.sub(r"\d{8}T\d{6}(-seed-\d+)?(-\d+)?", r"WHEN\1", re.sub(r"in [\d.]+ s", "in N s", text))
