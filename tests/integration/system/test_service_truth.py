"""Verdicts on the reference service agree with the work that it really did."""

import itertools

import pytest

from tests.tools.reference_runs import (
    BETWEEN_SERVERS,
    BUGS,
    FAULTS,
    SLOW_S,
    SUCCESSIONS,
    SWITCHES,
    TAKEOVERS_S,
    Scenario,
    draw_scenario,
    write_scenario,
)
from tests.tools.reference_work import NO_WORK, OVERLAP, Delay
from tests.tools.service_truth import Result, evaluate_again, run_seed, summarize
from tests.tools.tiers import exhaustive_except

SEEDS = {3: None, 24: None, 120: None, 980: None, 88445: None, 1050: "leaks-its-znode", 1030: "same-epoch"}
"""The bug of each tested seed. Their sessions last 3 s. Choose again if a new fault or switch changes the draw."""


@pytest.mark.exhaustive
@pytest.mark.fixed_times("the truth is measured, so any order of events is a valid test")
@pytest.mark.parametrize("seed", exhaustive_except(SEEDS, 120, 1050))
def test_the_verdict_is_right(seed, tmp_path):
    result = run_seed(seed, tmp_path / "run")
    assert not result.wrong, str(result)
    assert result.decided, str(result)
    assert str(evaluate_again(tmp_path / "run")) == str(result)


@pytest.mark.simulated
def test_the_fixed_seeds_have_their_bugs_designs_and_faults():
    scenarios = [draw_scenario(seed) for seed in SEEDS]
    assert {scenario.seed: scenario.bug for scenario in scenarios} == SEEDS
    assert {scenario.cluster["session_timeout_ms"] for scenario in scenarios} == {3000}

    correct = [scenario for scenario in scenarios if not scenario.bug]
    assert any(scenario.limits and scenario.design["first_leader"] == "exits" for scenario in correct)
    assert any(scenario.design["claims"] == "no" for scenario in correct)
    assert any(scenario.design.get("standbys") == "idle" for scenario in correct)
    assert any("steps_down_within" in scenario.limits for scenario in correct)
    assert any(scenario.takeover_s == SLOW_S and "pause" in scenario.fault_names[1:] for scenario in correct)
    for name in BETWEEN_SERVERS:
        assert any(name in scenario.fault_names for scenario in correct), name


@pytest.mark.simulated
def test_the_seeds_cover_every_fault_design_and_bug(tmp_path):
    valid = [write_scenario(seed, tmp_path)[0] for seed in range(0, len(FAULTS) * 7, 5)]
    assert {name for scenario in valid for name in scenario.fault_names} == set(FAULTS)
    assert {scenario.cluster["zookeeper"] for scenario in valid} == {1, 3}
    assert any("if_possible" in fault for scenario in valid for fault in scenario.faults), "faults overlap"

    drawn = [draw_scenario(seed) for seed in range(0, 1500, 5)]
    assert {scenario.bug for scenario in drawn} == {None, *BUGS}
    for switch, values in SWITCHES.items():
        assert {scenario.design[switch] for scenario in drawn if not scenario.bug} == set(values)


@pytest.mark.simulated
@pytest.mark.parametrize(
    ("bug", "claims", "harm", "verdict", "wrong"),
    [
        (None, "yes", [], "held", False),
        (None, "yes", [], "violated", True),
        (None, "yes", [OVERLAP], "held", True),
        (None, "no", [OVERLAP], "held", False),
        (None, "no", [NO_WORK], "held", True),
        ("hasty", "yes", [], "held", False),
        ("hasty", "yes", [], "violated", False),
        ("hasty", "yes", [NO_WORK], "held", True),
        ("hasty", "yes", [NO_WORK], "violated", False),
    ],
)
def test_harm_must_not_hold_and_a_correct_design_must_not_be_violated(bug, claims, harm, verdict, wrong):
    scenario = Scenario(1, {"claims": claims, "epochs": "no"}, bug, {}, [])
    violated = ["owned-after-healing"] if verdict == "violated" else []
    assert Result(scenario, harm, {}, verdict, violated, "").wrong == wrong


@pytest.mark.simulated
@pytest.mark.parametrize("verdict", ["held", "violated"])
@pytest.mark.parametrize(("limit_s", "right"), [(1, {"violated"}), (3, {"held", "violated"}), (5, {"held"})])
def test_a_deadline_must_agree_with_the_measured_delay(limit_s, right, verdict):
    scenario = Scenario(1, {"claims": "yes", "epochs": "yes"}, None, {}, [], {"failover_within": limit_s})
    delays = {"failover_within": Delay(least_s=2, most_s=4)}
    violated = ["failover-within"] if verdict == "violated" else []
    assert Result(scenario, [], delays, verdict, violated, "").wrong == (verdict not in right)


@pytest.mark.simulated
def test_the_seeds_cover_every_succession_and_further_fault():
    drawn = [scenario for scenario in map(draw_scenario, range(1000)) if scenario.takeover_s is not None]
    recipes = itertools.chain(*SUCCESSIONS.values())
    found = {(scenario.design["recipe"], scenario.takeover_s, len(scenario.faults[1:])) for scenario in drawn}
    assert found == set(itertools.product(recipes, TAKEOVERS_S, range(4)))
    assert {name for scenario in drawn for name in scenario.fault_names[1:]} == set(FAULTS)


@pytest.mark.simulated
def test_the_summary_counts_slow_successors_and_wrong_verdicts():
    def slow(seed, delay, verdict, *wrong_limits):
        design = {"claims": "yes", "epochs": "yes", "takeover_s": f"{SLOW_S}"}
        scenario = Scenario(seed, design, None, {}, [], {"failover_within": 4})
        violated = ["failover-within"] if verdict == "violated" else []
        return Result(scenario, [], {"failover_within": delay}, verdict, violated, "", wrong_limits)

    results = [
        slow(1, Delay(6, 7), "violated"),
        slow(2, Delay(6, 7), "violated", "with a limit of 6 s: held"),
        slow(3, Delay(3, 7), "held"),
        slow(4, Delay(0, 1), "held"),
    ]
    assert summarize(results).splitlines()[1:] == [
        "4 slow successors: 2 violated, 1 excused, 1 not needed",
        "1 wrong 2",
    ]
