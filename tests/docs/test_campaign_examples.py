"""Executes the examples of the pages on campaigns."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from examples import without_times
from pages import ROOT, blocks, commands

from kcontroller_chaos.history.read import read_history


def test_the_campaigns_of_their_page_are_played_and_say_what_stands_there(docs_project: Callable[..., Any]) -> None:
    page = ROOT / "docs/campaigns.md"
    project = docs_project([block for block in blocks(page) if block.title])
    said = ""
    for command in commands("kcontroller", page):
        ran = project.kcontroller(*command.words[1:])
        assert ran.returncode == 0, f"{command.where}: {command.text}\n{ran.stdout}{ran.stderr}"
        said += ran.stdout
    shown = [line for block in blocks(page) if block.language == "console" for line in block.text.splitlines()]
    for line in shown:
        assert line.startswith("$ ") or without_times(line) in without_times(said).splitlines(), line


def test_requests_that_are_held_over_a_change_of_controllers_are_refused(docs_project: Callable[..., Any]) -> None:
    project = docs_project([block for block in blocks() if block.title == "late-orders.toml"])
    ran = project.kcontroller("campaign", "run", "late-orders.toml", "--backend", "sim", "--seeds", "1..10")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    runs = [read_history(path) for path in project.path.glob("runs/late-orders/*/history")]
    assert len(runs) == 10
    for history in runs:
        roles = history.rows("broker.become-leader", "broker.become-follower")
        taken = {(row["writer"], row["epoch"]) for row in roles if row["topic"] == "late"}
        held = {event["writer"] for event in history.of("hold.reached")}
        assert len(held) == 2
        assert {(node, epoch) for node, epoch in taken if node in held} == {(node, 2) for node in held}
