"""How an auditor's findings become a verdict, and which faults excuse those of a leader."""

import pytest

from kcontroller_chaos.effects import LinkCut, Pause
from tests.tools.histories.cluster_invariants import check, check_only, of_node, timing, violations
from tests.tools.histories.events import HELD, IDLE, UNKNOWN, VIOLATED, S, at, fault

LEADER_RULE = "isr-changes-have-causes"


def finding(**changed):
    return {"rule": "shrink", "seen": "it is wrong", "node": 2, "t_us": 20 * S, **changed}


def audited(name, *findings, error="", **fields):
    return at(60, "run.audited", invariant=name, checks=10, findings=findings, error=error, **fields)


RESULTS = {
    "no finding": (audited("no-livelock"), HELD),
    "a finding": (audited("no-livelock", finding()), VIOLATED),
    "a finding for another invariant": (audited(LEADER_RULE, finding()), IDLE),
    "the auditor failed": (audited("no-livelock", error="it broke"), UNKNOWN),
    "it failed after a finding": (audited("no-livelock", finding(), error="it broke"), VIOLATED),
}


@pytest.mark.parametrize(("result", "verdict"), RESULTS.values(), ids=RESULTS)
def test_held_needs_a_complete_audit_without_findings(result, verdict):
    assert check_only("no-livelock", [result]).verdict == verdict


@pytest.mark.parametrize(("events", "verdict"), [([], IDLE), ([timing({})], VIOLATED)])
def test_a_timed_audit_counts_only_with_timed_invariants(events, verdict):
    name = "followers-fetch-in-time"
    assert check_only(name, [*events, audited(name, finding())]).verdict == verdict


def test_a_violation_has_the_details_of_its_finding():
    result = audited("no-livelock", finding(path="/controller"), finding(node=None))
    election, other = violations(check_only("no-livelock", [result]))
    assert election.where == "node 2, 20.000 s into the run"
    assert election.signs == ("election",)
    assert other.where == "20.000 s into the run"
    assert other.witness == {"rule": "shrink", "t_us": 20 * S}
    assert other.signs == ()


def test_the_auditors_own_rulings_and_omissions_are_kept():
    own = {"undecided": 2, "waived": {"pause": 3}}
    result = audited("no-livelock", finding(), obligations=own, unchecked=["1 step"])
    verdict = check_only("no-livelock", [result])
    assert verdict.obligations == {"met": 4, "violated": 1, "undecided": 2, "waived": {"pause": 3}}
    assert verdict.unchecked == ("1 step",)


def due(since_s, needs):
    return finding(due_us=round(since_s * S), bound_us=S, needs=needs, follower=3)


def config_changed(t_s):
    return finding(config_changed_us=round(t_s * S), config_used_us=20 * S)


def paused(node):
    return fault(5, 30, Pause(), node=node)


def stops(t_s, node):
    return [of_node(t_s, node, "node.stopping", node=node)]


IF_RUNNING = finding(if_running=True)
EXCUSES = {
    "independent of time": (finding(), paused(2), VIOLATED),
    "running": (IF_RUNNING, [], VIOLATED),
    "paused": (IF_RUNNING, paused(2), HELD),
    "closing its session": (IF_RUNNING, stops(23, 2), HELD),
    "stops over a session timeout later": (IF_RUNNING, stops(23.1, 2), VIOLATED),
    "another node stops": (IF_RUNNING, stops(21, 3), VIOLATED),
    "the config had no time to arrive": (config_changed(19.9), [], HELD),
    "the config had time": (config_changed(19.8), [], VIOLATED),
    "the config could not be read": (config_changed(10), fault(5, 30, LinkCut(link="zookeeper"), node=2), HELD),
    "local work in time": (due(19, "running"), [], HELD),
    "local work is late": (due(18.9, "running"), [], VIOLATED),
    "local work needs no follower": (due(10, "running"), paused(3), VIOLATED),
    "a request gets one more bound": (due(18, "controller"), [], HELD),
    "a request is late": (due(17.9, "controller"), [], VIOLATED),
    "a request needs the controller": (due(10, "controller"), paused(1), HELD),
    "replication needs the follower": (due(10, "follower"), paused(3), HELD),
    "replication needs no controller": (due(10, "follower"), paused(1), VIOLATED),
}


@pytest.mark.parametrize(("found", "events", "verdict"), EXCUSES.values(), ids=EXCUSES)
def test_only_what_a_leaders_work_needs_excuses_it(found, events, verdict):
    result = check(LEADER_RULE, [*events, audited(LEADER_RULE, found)])
    assert result.verdict == verdict
    assert not result.unchecked


def test_without_timed_invariants_a_delay_is_undecided_and_listed():
    verdict = check_only(LEADER_RULE, [audited(LEADER_RULE, IF_RUNNING)])
    assert verdict.obligations["undecided"] == 1
    assert verdict.unchecked[0].startswith("1 step that only a delay can explain")


def test_without_timed_invariants_any_other_finding_is_a_violation():
    verdict = check_only(LEADER_RULE, [audited(LEADER_RULE, finding())])
    assert verdict.verdict == VIOLATED
    assert not verdict.unchecked
