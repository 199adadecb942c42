"""No built-in node raises an exception that only a bug can cause, such as a KeyError or a failed assertion.

A node survives most of them: it closes the request's connection, or goes on to the next controller event. A retry or a
later failover then often hides that work was left undone.
"""

from __future__ import annotations

from kcontroller_chaos.checking import SAFETY, Verdict, node_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import NodeInternalError, NodeStarted

FIRST_SCHEMA = 4


class NoInternalErrors(Invariant):
    name = "no-internal-errors"
    kind = SAFETY
    expected = "no request handler, controller event or task of a node raises an exception that only a bug can cause"
    source = 'Kafka logs these as "Unexpected error handling request" and "Error processing event"'

    def check(self, history: History) -> Verdict:
        if history.schema < FIRST_SCHEMA:
            return Verdict.of(0, "the release that stored the run did not record `node.internal-error`")
        checks = len(history.of(NodeStarted))
        for event in history.of(NodeInternalError):
            node = node_of(event)
            seen = f"{event['doing']} raised {event['error']} on node {node}"
            witness = {"node": node, "t_us": event["t_us"], "error": event["error"]}
            return Verdict.violated(max(checks, 1), seen=seen, where=event["raised_at"], witness=witness)
        return Verdict.of(checks, "no built-in node was started")
