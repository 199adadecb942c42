"""The final wait follows the negotiated session timeout, and ends as soon as the invariants are decided."""

import asyncio

import pytest

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.runner import final_wait
from kcontroller_chaos.znode_invariants import exists_after_healing, one_owner, owned_after_healing
from tests.tools.campaign_texts import SERVICE, campaign_of
from tests.tools.histories.events import S
from tests.tools.histories.service_checks import PASSES
from tests.tools.histories.service_events import LEADER, OWNS, ends, fault, granted, leads, moves

BEGIN_S = 10
NEVER_TRUE = exists_after_healing("/missing")


class Playback:
    """A clock, and a source of the events up to its time."""

    def __init__(self, events):
        self.events = events
        self.t_us = BEGIN_S * S

    def now_us(self):
        return self.t_us

    async def sleep_us(self, duration_us):
        self.t_us += duration_us

    def poll(self):
        due = [event for event in self.events if event["t_us"] <= self.t_us]
        self.events = [event for event in self.events if event["t_us"] > self.t_us]
        return due


@pytest.fixture(autouse=True)
def whole_seconds(monkeypatch):
    monkeypatch.setenv("KC_TIMEOUT_SCALE", "1")
    monkeypatch.setattr(final_wait, "POLL_US", S)


def end_s(invariants, events, timeout_s, extend_until_us=FOREVER):
    timeout = {"timeout_ms": timeout_s * 1000}
    playback = Playback([granted(0.1, 0, "0xa") | timeout, granted(0.1, 1, "0xb") | timeout, *events])
    feed = Feed(playback, Playback([]))
    asyncio.run(final_wait.wait_until_decided(invariants, feed, playback, least_s=10, extend_until_us=extend_until_us))
    return playback.t_us / S


@pytest.mark.parametrize("timeout_s", [30, 60])
def test_waits_until_the_session_of_a_dead_owner_expires(timeout_s):
    expiry_s = 5 + timeout_s
    events = [OWNS, *ends(5), *moves(expiry_s, expiry_s + 1)]
    assert end_s(owned_after_healing(LEADER), events, timeout_s) == expiry_s + 1


@pytest.mark.parametrize("timeout_s", [30, 60])
def test_ends_when_a_silent_former_owner_has_no_excuse_left(timeout_s):
    events = [*PASSES, *fault(2, 6, "pause"), leads(0, 1.1, 1), leads(1, 5.2, 2)]
    assert end_s(one_owner(LEADER), events, timeout_s) == 9 + timeout_s


@pytest.mark.parametrize(("limit_ms", "expected_s"), [(60_000, 36), (19_500, 25)])
def test_waits_until_a_failover_ends_or_exceeds_its_threshold(limit_ms, expected_s):
    kill = f'[[faults]]\nkind = "kill"\ntarget = "owner-of:{LEADER}"\nat_s = 5\n'
    campaign = campaign_of(10, f"{SERVICE}{kill}[thresholds]\nmax_failover_ms = {limit_ms}")
    awaited = final_wait.awaited_in(campaign, build_schedule(campaign, 1))
    events = [OWNS, *ends(5), *moves(35, 36)]
    assert end_s(awaited, events, 30) == expected_s


def test_does_not_wait_if_nothing_is_open():
    assert end_s(owned_after_healing(LEADER), [OWNS, *fault(2, 3, "pause", node=1)], 60) == BEGIN_S


@pytest.mark.parametrize(
    ("events", "timeout_s", "expected_s"),
    [
        pytest.param([], 60, 20, id="nothing to recover from"),
        pytest.param(fault(2, 9, "pause"), 3, 20, id="short session"),
        pytest.param(fault(2, 9, "pause"), 30, 73, id="long session"),
        pytest.param([granted(9, 0, "0xc")], 30, 73, id="abandoned session"),
        pytest.param(fault(2, 9, "partition:zookeeper"), 4, 35, id="backoff after a cut"),
    ],
)
def test_gives_up_once_the_nodes_had_the_time_to_recover(events, timeout_s, expected_s):
    assert end_s(NEVER_TRUE, events, timeout_s) == expected_s


@pytest.mark.parametrize(("limit_s", "expected_s"), [(40, 40), (0, 20)])
def test_the_limit_of_the_run_shortens_only_the_extension(limit_s, expected_s):
    assert end_s(NEVER_TRUE, fault(2, 9, "pause"), 60, limit_s * S) == expected_s
