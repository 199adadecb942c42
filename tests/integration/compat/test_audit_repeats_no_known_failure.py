"""A campaign that expects a mutant's damage does not fail because the audit reports the wrong step too."""

import re
from datetime import date, timedelta
from pathlib import Path

import pytest

from kcontroller_chaos import search

pytestmark = pytest.mark.simulated

MUTANTS = Path(__file__).parents[3] / "chaos" / "campaigns" / "mutants"


@pytest.mark.parametrize(
    ("mutant", "expected", "audited", "covered"),
    [
        ("STUCK-FOLLOWERS", "replicas-equal-after-healing", "leader-errors-have-causes", True),
        ("STUCK-FOLLOWERS", "epochs-grow", "leader-errors-have-causes", False),
        ("EMPTIED-LOGS", "acknowledged-records-survive", "truncations-are-exact", True),
        ("EMPTIED-LOGS", "epochs-grow", "truncations-are-exact", False),
    ],
)
def test_only_the_expected_damage_covers_the_wrong_step(mutant, expected, audited, covered):
    until = date.today() + timedelta(days=7)
    entry = f'\n[[expected]]\ninvariant = "{expected}"\nreason = "a mutant"\nuntil = {until}\n'
    campaign = (MUTANTS / f"{mutant}.toml").read_text() + entry
    spec = search.RunSpec(campaign=campaign, backend="sim", mutant=mutant, keep=False)
    [summary] = search.run(spec, [1], executor=search.InProcessExecutor())
    [found] = [one for one in summary.invariants if one["name"] == audited]
    assert (found["verdict"], bool(found["known"])) == ("violated", covered)


MOVE_AND_REPAIR = """
[[workload]]
kind = "admin"
action = "reassign"
at_s = 6
topic = "orders"
replicas = [0]
whole_topic = true

[[faults]]
kind = "depose"
target = "controller"
at_s = 8
"""


def test_a_broker_that_is_known_to_miss_its_requests_may_miss_a_deletion():
    campaign = (MUTANTS / "KAFKA-7235.toml").read_text() + MOVE_AND_REPAIR
    campaign = re.sub(r"duration_s = \d+", "duration_s = 10", campaign, count=1)
    until = date.today() + timedelta(days=7)
    for name in ("roles-in-time", "metadata-in-time"):
        campaign += f'\n[[expected]]\ninvariant = "{name}"\nreason = "a mutant"\nuntil = {until}\n'
    spec = search.RunSpec(campaign=campaign, backend="sim", mutant="KAFKA-7235", keep=False)
    [summary] = search.run(spec, [1], executor=search.InProcessExecutor())
    [found] = [one for one in summary.invariants if one["name"] == "due-work-is-done"]
    assert "the deletion of replica 1" in found["seen"]
    assert found["known"]
