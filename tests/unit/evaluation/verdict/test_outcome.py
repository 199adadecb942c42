"""How the verdicts of invariants and the end of a run combine."""

import pytest

from kcontroller_chaos.checking import LIVENESS, SAFETY
from kcontroller_chaos.evaluation.outcome import overall_verdict
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import named
from tests.tools.histories.cluster_zxids import GOOD, TREE


def test_an_unfinished_run_with_only_safety_invariants_is_unknown():
    invariants = [named("epochs-grow")]
    unfinished = tuple(event for event in GOOD if event is not TREE)
    assert evaluate_history(History(GOOD), invariants=invariants)["overall"] == "held"
    assert evaluate_history(History(unfinished), invariants=invariants)["overall"] == "unknown"


@pytest.mark.parametrize(
    ("kind", "verdict", "witness", "if_finished", "if_unfinished"),
    [
        (SAFETY, "held", None, "held", "unknown"),
        (SAFETY, "never exercised", None, "unknown", "unknown"),
        (SAFETY, "violated", {"zxid": 1}, "violated", "violated"),
        (SAFETY, "violated", None, "violated", "unknown"),
        (LIVENESS, "violated", {"zxid": 1}, "violated", "unknown"),
    ],
)
def test_only_a_witnessed_safety_violation_needs_no_finished_run(kind, verdict, witness, if_finished, if_unfinished):
    entry = {"name": "mine", "kind": kind, "verdict": verdict, "witness": witness}
    verdicts = {"invariants": [entry], "parts": {}, "transactions": 1}
    assert overall_verdict(verdicts | {"ended": True}) == if_finished
    assert overall_verdict(verdicts | {"ended": False}) == if_unfinished
