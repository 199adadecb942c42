"""The lines that say what a campaign or a hunt tested of a plugin."""

from kcontroller_chaos.search.describe import ALL_RUNS, plugin_lines
from pytest_kcontroller.model.policies import waiver_hint

OLD = {"kind": "selector", "name": "mine", "reason": "offline", "calls": 5}
JUDGED = OLD | {
    "options": '{"brokers": [0]}',
    "differed": 2,
    "situations": {"unclean": 0, "new-controller": 3},
    "noted": {"unclean-election": 1},
}


def test_runs_are_added_up_with_their_noted_breaches():
    assert list(plugin_lines([JUDGED, JUDGED], ALL_RUNS, verbose=True)) == [
        'selector mine (offline): 10 calls in all runs, 4 differed from the built-in rule; options {"brokers": [0]}',
        "  situations: new controller (6 calls)",
        "  never occurred: unclean election",
        f"  note: broke the policy rule `unclean-election` in 2 calls; {waiver_hint('unclean-election')}",
    ]


def test_a_run_that_recorded_only_calls_claims_nothing_else():
    assert list(plugin_lines([OLD])) == ["selector mine (offline): 5 calls"]


def test_a_plugin_has_one_line_and_its_warnings():
    agreeing = JUDGED | {"reason": "preferred", "differed": 0, "noted": {}}
    idle = agreeing | {"reason": "reassigned", "calls": 0}
    assert list(plugin_lines([JUDGED, agreeing, idle], ALL_RUNS, implied=["preferred", "reassigned"])) == [
        "selector mine (offline, preferred): 10 calls in all runs, 2 differed from the built-in rule; "
        'options {"brokers": [0]}',
        f"  note: broke the policy rule `unclean-election` in 1 call; {waiver_hint('unclean-election')}",
    ]


def test_other_options_or_a_strategy_of_the_same_name_hide_no_idle_selector():
    idle = [OLD | {"reason": reason, "calls": 0} for reason in ("preferred", "reassigned")]
    strategy = OLD | {"kind": "assignment", "reason": None}
    assert list(plugin_lines([JUDGED, *idle, strategy], implied=["preferred", "reassigned"]))[1:] == [
        "selector mine (preferred, reassigned): never exercised, 0 calls",
        "assignment strategy mine: 5 calls",
    ]
