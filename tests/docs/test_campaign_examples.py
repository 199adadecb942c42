"""Executes the examples of the pages on campaigns."""

import re
from collections.abc import Callable
from typing import Any

import pytest
from examples import of, without_times
from pages import ROOT, Block, blocks, commands, section

from kcontroller_chaos.history.read import read_history


@pytest.mark.slow
def test_reference_campaigns_run_and_print_what_the_page_shows(docs_project: Callable[..., Any]) -> None:
    pages = (ROOT / "docs/3-reference/campaigns.md", ROOT / "docs/2-other-uses/kafka-records.md")
    project = docs_project([block for block in blocks(*pages) if block.title])
    said = ""
    for command in commands("kcontroller", *pages):
        ran = project.kcontroller(*command.words[1:])
        assert ran.returncode == 0, f"{command.where}: {command.text}\n{ran.stdout}{ran.stderr}"
        said += ran.stdout
    shown = [line for block in blocks(*pages) if block.language == "console" for line in block.text.splitlines()]
    assert re.search(r"durable seed 1: held in .*, [1-9]\d records acknowledged, 0 lost, unavailable for [1-9]", said)
    for line in shown:
        assert line.startswith("$ ") or without_times(line) in without_times(said).splitlines(), line


@pytest.mark.simulated
@pytest.mark.parametrize(
    "block", [b for b in of("toml") if not b.title and "[system]" not in b.text], ids=lambda block: block.where
)
def test_a_campaign_without_a_command_holds(docs_project: Callable[..., Any], block: Block) -> None:
    """Those with `[system]` need the reader's program or image, and are only validated."""
    project = docs_project([])
    (project.path / "campaign.toml").write_text(block.text)
    ran = project.kcontroller("campaign", "run", "campaign.toml", "--backend", "sim")
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.exhaustive
def test_requests_held_across_a_controller_change_are_rejected(docs_project: Callable[..., Any]) -> None:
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


def test_every_example_campaign_is_listed() -> None:
    listed = re.findall(
        r"(?m)^\| `([\w-]+\.toml)` \|", section(ROOT / "docs/3-reference/campaigns.md", "Example campaigns")
    )
    assert sorted(listed) == sorted(file.name for file in ROOT.glob("chaos/campaigns/*.toml"))
