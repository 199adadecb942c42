"""Helpers for the tests that execute the examples of the docs."""

from __future__ import annotations

import re
import subprocess

from pages import ROOT, Block, blocks

EXTENDING = ROOT / "docs/extending.md"
OF_TESTS = [block for block in blocks(ROOT / "docs/fixtures.md") if block.language == "toml" and block.title]
"""Campaign files that the fixture examples use."""


def of(language: str, *, extending: bool = False) -> list[Block]:
    """The blocks in this language. Python blocks of the guides are left out: each guide has its own test."""
    found = [b for b in blocks() if b.language == language and (b.page == EXTENDING) is extending]
    return [b for b in found if not (language == "python" and b.page.parent.name == "guides")]


def passed(ran: subprocess.CompletedProcess[str], tests: int) -> None:
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert re.search(rf"\b{tests} passed", ran.stdout), f"{tests} tests are on the pages:\n{ran.stdout}"


def without_numbers(text: str) -> str:
    return re.sub(r"0x[0-9a-f]+|\d[\d.T]*", "N", text)


def without_times(text: str) -> str:
    """Masks durations and timestamps, and the suffix of a run that starts in the same second as another."""
    return re.sub(r"\d{8}T\d{6}(-seed-\d+)?(-\d+)?", r"WHEN\1", re.sub(r"in [\d.]+ s", "in N s", text))
