"""A controller is elected in time whenever there is none and a healthy node exists, and it finishes its failover.

Detects a cluster that stays without a controller until some node restarts, and a failover that hangs.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER
from kcontroller_chaos.analysis.liveness.deadlines import Deadlines
from kcontroller_chaos.analysis.liveness.health import Health, health
from kcontroller_chaos.analysis.liveness.tenures import Tenure
from kcontroller_chaos.checking import LIVENESS, Verdict, node_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import TimedInvariant
from pytest_kcontroller.model.history import ControllerElected, ControllerFailover

ONE_CONTROLLER = "one-controller-after-healing"
FOLLOWS_FROM = (f"{ONE_CONTROLLER}:none", "failovers-end")


class ControllerInTime(TimedInvariant):
    name = "controller-in-time"
    kind = LIVENESS
    expected = "a healthy node becomes the controller in time when there is none, and finishes its failover in time"
    source = "kafka.controller.KafkaController.elect, onControllerFailover"

    def check_timed(self, history: History) -> Verdict:
        model = health(history)
        deadlines = Deadlines(model.bound_us, FOLLOWS_FROM)
        vacant = ALWAYS.without((one.start_us, one.end_us) for one in model.controllers)
        unwatched = _deleted_during_failover(history, model)
        won = {(event["session"], event["epoch"]) for event in history.of(ControllerElected)}
        for node in model.nodes:
            candidate = model.responsive(node) & model.registered(node)
            for span in vacant.spans:
                same_as = (f"{ONE_CONTROLLER}:UNWATCHED-CONTROLLER",) if span[0] in unwatched else ()
                deadlines.check(
                    candidate,
                    *span,
                    f"there is no controller, and node {node} is not elected",
                    same_as=same_as,
                    stalls=ALWAYS.spans,
                    node=node,
                )
        for term in model.terms:
            done_us = _failover_us(history, term)
            seen = f"node {term.node} owns /controller, but has not finished its failover"
            same_as = () if (term.session, term.epoch) in won else (f"{ONE_CONTROLLER}:KAFKA-13407",)
            deadlines.check(
                model.in_term(term), term.start_us, done_us, seen, same_as=same_as, stalls=ALWAYS.spans, node=term.node
            )
        return deadlines.verdict()


def _failover_us(history: History, term: Tenure) -> int:
    failovers = (e for e in history.of(ControllerFailover) if node_of(e) == term.node and e["zxid"] >= term.zxid)
    return next((int(event["t_us"]) for event in failovers), FOREVER)


def _deleted_during_failover(history: History, model: Health) -> list[int]:
    """Returns the times at which a client deleted /controller before its owner had set the watch again."""
    ends = {term.end_us for term in model.terms if term.end_us < _failover_us(history, term) + model.bound_us}
    txns = (txn for txn in history.txns if txn["t_us"] in ends and txn["type"] != "close-session")
    return [txn["t_us"] for txn in txns] if ends else []
