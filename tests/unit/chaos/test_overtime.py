"""A run's time limit leaves room for its applications, and by default for each of their restarts."""

from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.runner.overtime import overtime_s
from tests.tools.named_rows import table

CONSUMER = 'kind = "command"\ncommand = "true"\nconsumes = ["t"]\n'
END_S = 5 + 30 + 45
"""For the input after the last healing, for `catch_up_s`, and to end the run."""
RESTART_S = 2 * 45 + 30


def parse(workload=CONSUMER, head="", kind="kill", target="workload:command-0", times_s=(1,), **options):
    faults = [f'{{kind = "{kind}", target = "{target}", at_s = {at_s}, duration_s = 1}}' for at_s in times_s]
    text = f"""
    campaign = {{name = "c", duration_s = 5 {head}}}
    topics = [{{name = "t"}}]
    faults = [{", ".join(faults)}]
    [[workload]]
    {workload}
    """
    return parse_campaign(text.encode(), Path("c.toml"), **options)


LIMITS = {
    "a kill": ({}, 600 + END_S + RESTART_S),
    "a graceful stop": ({"kind": "graceful_stop"}, 600 + END_S + RESTART_S),
    "two kills": ({"times_s": (1, 3)}, 600 + END_S + 2 * RESTART_S),
    "a longer catch_up_s": ({"workload": CONSUMER + "catch_up_s = 40"}, 600 + END_S + RESTART_S + 20),
    "a stated limit": ({"head": ", overtime_s = 20"}, 20 + END_S),
    "a pause": ({"kind": "pause"}, 600 + END_S),
    "a broker's kill": ({"target": "node:0"}, 600 + END_S),
    "no command": ({"workload": 'kind = "produce"', "target": "node:0"}, 600),
}


@table("changes,limit_s", LIMITS)
def test_overtime(changes, limit_s):
    campaign = parse(**changes)
    assert overtime_s(campaign, build_schedule(campaign, 1)) == limit_s


@pytest.mark.parametrize(("head", "waits"), [("", True), (", restarts_wait = false", False)])
def test_restarts_wait_by_default(head, waits):
    assert parse(head=head).restarts_wait == waits


def test_the_restarts_of_a_campaign_that_an_earlier_release_stored_do_not_wait():
    assert not parse(stored=True).restarts_wait
