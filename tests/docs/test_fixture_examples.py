"""Executes the examples of the page on fixtures."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from examples import OF_TESTS, of, passed
from pages import ROOT


def test_the_examples_of_fixtures_pass_in_a_simulated_world(docs_project: Callable[..., Any]) -> None:
    """But for those that use a real server, and the two that say that they are not for it."""
    fixtures = ROOT / "docs/fixtures.md"
    examples = [
        block for block in of("python") if block.page == fixtures and not re.search(r"\(zookeeper[,)]", block.text)
    ]
    ran = docs_project([*examples, *OF_TESTS]).pytest("--kc-backend=sim")
    passed(ran, tests=8)
    assert "2 deselected" in ran.stdout
