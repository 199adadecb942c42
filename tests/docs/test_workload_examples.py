"""Executes the examples of docs/workloads.md."""

from __future__ import annotations

import re
from collections.abc import Callable
from itertools import groupby
from typing import Any

import pytest
from pages import ROOT, blocks, commands

from kcontroller_chaos.history import read_history

PAGE = ROOT / "docs/workloads.md"


@pytest.mark.slow
def test_the_page_runs_a_producer_and_a_workload_of_a_plugin(docs_project: Callable[..., Any]) -> None:
    project = docs_project(blocks(PAGE))
    durable, watched = (project.kcontroller(*command.words[1:]) for command in commands("kcontroller", PAGE))
    assert (durable.returncode, watched.returncode) == (0, 0), f"{durable}\n{watched}"
    assert re.search(r"held in .*, [1-9]\d records acknowledged, 0 lost, unavailable for [1-9]", durable.stdout), (
        durable.stdout
    )
    (history,) = map(read_history, project.path.glob("runs/watched/*/history"))
    seen = (step.get("node") for step in history.operations() if step["type"] == "ok")
    first, second = (node for node, _ in groupby(seen))
    assert first == history.of("fault.applied")[0]["node"] != second
