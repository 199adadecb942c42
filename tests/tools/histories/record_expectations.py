"""Evaluates the operations of a campaign whose workload `own` has one `expect` entry."""

from __future__ import annotations

from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.invariants import named
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.record_runs import Run


def evaluate(entry, steps, consumes=()):
    run = Run().end((0, "a"))
    arguments = {"expect": [entry], "consumes": list(consumes)}
    run.events.append(engine("workload.started", t_us=0, workload="own", name="command", arguments=arguments))
    run.steps += steps
    return evaluate_history(run.history(), None, [named("expected-messages-arrive")], run={})


def violated_checks(verdicts):
    """Returns the names of the violated checks, or the reason why there is no verdict."""
    (invariant,) = verdicts["invariants"]
    if invariant["verdict"] == "violated":
        return set(invariant["witness"]["violated"])
    return set() if invariant["verdict"] == "held" else invariant["seen"]
