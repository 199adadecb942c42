"""The default time limits grow after the kill of a consumer, and stated ones do not."""

from pathlib import Path

import pytest
from kcontroller_chaos.runner.consumer_limits import limit_after_kills_s, overtime_s

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.campaign.schedule import Schedule, build_schedule

CONSUMER = 'consumes = ["t"]\n'


def parse(keys=CONSUMER, head="", kind="kill", target="workload:command-0"):
    text = f"""
    campaign = {{name = "c", duration_s = 5 {head}}}
    topics = [{{name = "t"}}]
    faults = [{{kind = "{kind}", target = "{target}", at_s = 1, duration_s = 1}}]
    [[workload]]
    kind = "command"
    command = "true"
    {keys}
    """
    return parse_campaign(text.encode(), Path("c.toml"))


@pytest.mark.parametrize(
    ("keys", "kills", "limits_s"),
    [
        (CONSUMER, 0, [30, 30]),
        (CONSUMER, 1, [75, 75]),
        (CONSUMER, 5, [120, 120]),
        (CONSUMER + "ready_s = 30", 1, [30, 75]),
        (CONSUMER + "catch_up_s = 30", 1, [75, 30]),
        ("", 1, [30, 30]),
    ],
)
def test_limits_in_a_run_and_its_replay(keys, kills, limits_s, tmp_path):
    campaign = parse(keys)
    original = build_schedule(campaign, 1)
    original.save(tmp_path / "schedule.jsonl")
    for schedule in (original, Schedule.load(tmp_path / "schedule.jsonl", campaign)):
        [spec] = schedule.workloads
        assert [limit_after_kills_s(spec, key, kills) for key in ("ready_s", "catch_up_s")] == limits_s


@pytest.mark.parametrize(
    ("changes", "limit_s"),
    [
        ({}, 645),
        ({"head": ", overtime_s = 20"}, 20),
        ({"kind": "pause"}, 600),
        ({"target": "node:0"}, 600),
        ({"keys": ""}, 600),
    ],
)
def test_overtime(changes, limit_s):
    campaign = parse(**changes)
    assert overtime_s(campaign, build_schedule(campaign, 1)) == limit_s
