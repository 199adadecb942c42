"""A controller is elected in time whenever there is none and a healthy node exists, and it finishes its failover."""

from __future__ import annotations

from kcontroller_chaos.checking import LIVENESS, Verdict, node_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import TimedInvariant
from kcontroller_chaos.progress.deadlines import Deadlines
from kcontroller_chaos.progress.health import health
from kcontroller_chaos.progress.stretches import ALWAYS, FOREVER
from pytest_kcontroller.model.history import ControllerFailover


class ControllerInTime(TimedInvariant):
    name = "controller-in-time"
    kind = LIVENESS
    expected = "a healthy node becomes the controller in time when there is none, and finishes its failover in time"
    source = "kafka.controller.KafkaController.elect, onControllerFailover"

    def check_timed(self, history: History) -> Verdict:
        model = health(history)
        deadlines = Deadlines(model.bound_us)
        vacant = ALWAYS.without((one.start_us, one.end_us) for one in model.controllers)
        for node in model.nodes:
            candidate = model.responsive(node) & model.registered(node)
            for span in vacant.spans:
                deadlines.check(candidate, *span, f"there is no controller, and node {node} is not elected", node=node)
        for term in model.terms:
            failovers = (
                e for e in history.of(ControllerFailover) if node_of(e) == term.node and e["zxid"] >= term.zxid
            )
            done_us = next((event["t_us"] for event in failovers), FOREVER)
            seen = f"node {term.node} owns /controller, but has not finished its failover"
            deadlines.check(model.in_term(term), term.start_us, done_us, seen, node=term.node)
        return deadlines.verdict()
