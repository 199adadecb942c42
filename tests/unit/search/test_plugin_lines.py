"""The lines that say what a campaign or a hunt tested of a plugin."""

from kcontroller_chaos.evaluation.plugin_calls import total_calls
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
    assert list(plugin_lines(total_calls([JUDGED, JUDGED]), ALL_RUNS)) == [
        'selector mine (offline): 10 calls in all runs, 4 differed from the built-in rule; options {"brokers": [0]}',
        "  situations: new controller 6",
        "  never occurred: unclean election",
        f"  note: broke the policy rule `unclean-election` in 2 calls; {waiver_hint('unclean-election')}",
    ]


def test_a_run_that_recorded_only_calls_claims_nothing_else():
    assert list(plugin_lines([OLD])) == ["selector mine (offline): 5 calls"]
