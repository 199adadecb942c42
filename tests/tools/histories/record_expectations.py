"""Evaluates the operations of a campaign whose workload `own` has one `expect` entry."""

from __future__ import annotations

import json
from dataclasses import replace

from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.invariants import named
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.record_runs import Run

STOP_US = 400_000_000
"""When the run stops `own`, long after its patience has ended."""


def stored_logs(logs, due=None):
    """Returns the field `logs` of a `topic-read`. The records from the offset `due` on appear only after the stop."""
    timed = {}
    for partition, log in logs.items():
        seen_us = [1 if due is None or record.offset < due else STOP_US + 1 for record in log.records]
        timed[partition] = replace(log, seen_us=seen_us)
    return json.loads(json.dumps(dump_logs(timed)))


def lifetime(entry, consumes=()):
    """Returns the events of `own`, which fetches two partitions of each input from their beginning."""
    topics = [*consumes, entry["source"]] if "source" in entry else consumes
    offsets = {f"{topic}-{partition}": 0 for topic in topics for partition in (0, 1)}
    arguments = {"expect": [entry], "consumes": list(consumes)}
    return [
        engine("workload.started", t_us=0, workload="own", name="command", arguments=arguments),
        engine("traffic.fetch-began", t_us=0, client_id="own", offsets=offsets),
        engine("workload.stopping", t_us=STOP_US, workload="own", copies=1, exited_copies=[]),
    ]


def evaluate(entry, steps, consumes=(), invariant="expected-messages-arrive"):
    run = Run().end((0, "a"))
    run.events += lifetime(entry, consumes)
    run.steps += steps
    return evaluate_history(run.history(), None, [named(invariant)], run={})


def violated_checks(verdicts):
    """Returns the names of the violated checks, or the reason why there is no verdict."""
    (invariant,) = verdicts["invariants"]
    if invariant["verdict"] == "violated":
        return set(invariant["witness"]["violated"])
    return set() if invariant["verdict"] == "held" else invariant["seen"]
