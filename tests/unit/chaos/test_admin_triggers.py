"""Admin actions with `when` in a campaign file, and the trigger `converged:`."""

from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.campaign.schedule import Schedule, build_schedule
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.catalogue import load_catalogue
from pytest_kcontroller.errors import UsageError

CATALOGUE = load_catalogue(installed=False)
HEAD = '[campaign]\nname = "x"\nduration_s = 20\n[[faults]]\nid = "a"\nkind = "kill"\nat_s = 1\n'
WHEN = 'when = "converged:a"'
AT = "at_s = 9"


def action(name, start):
    return f'[[workload]]\nkind = "admin"\naction = "{name}"\ntopic = "t"\n{start}\n'


def parse(text):
    return parse_campaign(text.encode(), Path("x.toml"), CATALOGUE)


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        (action("create_topic", f"{WHEN}\n{AT}"), "both `at_s` and `when`"),
        (action("create_topic", 'when = "converged:b"'), "no fault has the id 'b'"),
        (action("create_topic", 'when = "write:1"'), "only a fault can have a crash point"),
        (action("create_topic", 'when = ""'), "workload.when"),
        ('until = "converged:a"', "waits for itself"),
    ],
)
def test_invalid_triggers_are_rejected(entry, message):
    with pytest.raises(UsageError, match=message):
        parse(HEAD + entry)


@pytest.mark.parametrize(("creation", "growth"), [(WHEN, AT), (AT, WHEN), (WHEN, WHEN)])
def test_a_trigger_may_fire_before_or_after_other_actions(creation, growth):
    move = action("reassign", f"{AT}\npartition = 1\nreplicas = [0]")
    campaign = parse(HEAD + move + action("add_partitions", growth) + action("create_topic", creation))
    assert campaign.partitions == {"t": 2}
    assert not campaign.remarks


def test_a_stored_schedule_and_a_shrunk_campaign_keep_the_trigger(tmp_path):
    campaign = parse(HEAD + action("create_topic", AT) + action("delete_topic", WHEN))
    schedule = build_schedule(campaign, 1)
    schedule.save(tmp_path / "schedule.jsonl")
    stored = Schedule.load(tmp_path / "schedule.jsonl", campaign)
    assert stored.actions == schedule.actions
    assert parse(campaign_text(campaign, stored.actions, 1, "shrunk")).workload == campaign.workload
