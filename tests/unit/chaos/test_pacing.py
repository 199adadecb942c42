"""The generator's default timing follows a service's session timeout."""

import pytest

from kcontroller_chaos.campaign.pacing import paced
from kcontroller_chaos.campaign.schedule import build_schedule
from tests.tools.campaign_texts import SERVICE, campaign_of

GENERATOR = '[generator]\nfaults = ["kill"]\ntargets = ["random"]\n'


@pytest.mark.parametrize(
    ("duration_s", "timeout_ms", "keys", "every_s", "lasting_s"),
    [
        (300, 30_000, "", (10, 30), (0.5, 3)),
        (300, 1000, "", (1, 3), (0.5, 3)),
        (41, 30_000, "", (4, 12), (0.5, 3)),
        (10, 30_000, "", (1, 3), (0.5, 3)),
        (300, 30_000, "every_s = [1, 3]", (1, 3), (0.5, 3)),
        (300, 30_000, "lasting_s = [5, 30]", (10, 30), (5, 30)),
        (185, 30_000, "[thresholds]\nfaults_applied = 10", (2, 6), (0.5, 3)),
    ],
)
def test_only_the_default_pace_is_stretched_as_far_as_the_run_has_room(
    duration_s, timeout_ms, keys, every_s, lasting_s
):
    campaign = campaign_of(duration_s, SERVICE + GENERATOR + keys)
    spec = paced(campaign, campaign.generator, timeout_ms)
    assert spec.every_s == every_s
    assert spec.lasting_s == lasting_s


def test_the_requested_timeout_stands_in_until_one_is_negotiated():
    requested = campaign_of(300, f"[cluster]\nsession_timeout_ms = 30000\n{SERVICE}{GENERATOR}")
    default = campaign_of(300, SERVICE + GENERATOR)
    assert build_schedule(requested, 1) == build_schedule(default, 1, session_timeout_ms=30_000)
    assert build_schedule(requested, 1) != build_schedule(default, 1)


def test_a_long_timeout_does_not_lengthen_the_faults():
    campaign = campaign_of(300, SERVICE + GENERATOR.replace("kill", "zookeeper_pause"))
    actions = build_schedule(campaign, 1, session_timeout_ms=30_000).actions
    assert 500_000 <= max(action.duration_us for action in actions) <= 3_000_000


def test_builtin_nodes_keep_their_pace():
    slow = campaign_of(60, f"[cluster]\nsession_timeout_ms = 30000\n{GENERATOR}")
    assert build_schedule(slow, 1) == build_schedule(campaign_of(60, GENERATOR), 1)
