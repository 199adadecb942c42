"""No built-in node raises an exception that only a bug can cause, such as a KeyError or a failed assertion.

A node survives most of them: it closes the request's connection, or goes on to the next controller event. A retry or a
later failover then often hides that work was left undone.

A built-in node records `node.internal-error` for exceptions such as KeyError, TypeError and AssertionError. Errors of
ZooKeeper, the network, the disk or a corrupt znode do not count. The verdict names the function that raised. Except on
`sim`, the node's log has the traceback.
"""

from kcontroller_chaos.analysis.tolerances import EXCEPTION_EFFECT_US
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import SAFETY, Verdict, node_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._failovers import failover_errors
from pytest_kcontroller.model.history import NodeInternalError, NodeStarted
from pytest_kcontroller.model.history.codes import Activity

FIRST_SCHEMA = 4
_OF_ONE_NODE = (Activity.TASK, Activity.REQUEST_HANDLER)
"""The other activities are the controller's, which works for all nodes."""


class NoInternalErrors(Invariant):
    name = "no-internal-errors"
    kind = SAFETY
    expected = "no request handler, controller event or task of a node raises an exception that only a bug can cause"
    source = 'Kafka logs these as "Unexpected error handling request" and "Error processing event"'

    def check(self, history: History) -> Verdict:
        if history.schema < FIRST_SCHEMA:
            return Verdict.of(0, "the release that stored the run did not record `node.internal-error`")
        checks = len(history.of(NodeStarted))
        found: list[Verdict] = []
        fatal = failover_errors(history)
        for event in history.of(NodeInternalError):
            node = node_of(event)
            code = event["code"]
            t_us = event["t_us"]
            found.append(
                Violation(
                    checks=max(checks, 1),
                    seen=f"{event['doing']} raised {event['error']} on node {node}",
                    where=event["raised_at"],
                    witness={"node": node, "t_us": t_us, "error": event["error"]},
                    aspect=code,
                    signs=("fails-failovers",) if event["error"] in fatal else (),
                    nodes=None if code in _OF_ONE_NODE else (),
                    onset=(t_us, t_us + EXCEPTION_EFFECT_US),
                )
            )
        return first_of(found, checks, "no built-in node was started")
