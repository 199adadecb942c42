"""A controller that no longer owns /controller resigns in time, once it can reach ZooKeeper.

A replaced controller that stays active keeps sending requests and answering brokers.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.liveness.deadlines import Deadlines
from kcontroller_chaos.analysis.liveness.health import health
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import TimedInvariant
from pytest_kcontroller.model.history import ControllerElected, ControllerResigned

FOLLOWS_FROM = ("one-controller-after-healing:stale",)


class DeposedResignInTime(TimedInvariant):
    name = "deposed-resign-in-time"
    kind = LIVENESS
    expected = "a controller that has lost /controller resigns in time"
    source = "kafka.controller.KafkaController.maybeResign; KAFKA-2437 (fixed in Kafka 0.9)"

    def check_timed(self, history: History) -> Verdict:
        model = health(history)
        deadlines = Deadlines(model.bound_us, FOLLOWS_FROM)
        resigned = {(e["writer"], e["epoch"]): e["t_us"] for e in history.of(ControllerResigned)}
        elected = {(e["session"], e["epoch"]): e for e in history.of(ControllerElected)}
        for term in model.terms:
            if (
                term.node is None
                or term.end_us == FOREVER
                or (event := elected.get((term.session, term.epoch))) is None
            ):
                continue
            lives = [(one.start_us, one.end_us) for one in model.processes[term.node] if one.writer == event["writer"]]
            deadlines.check(
                model.responsive(term.node).within(lives),
                max(term.end_us, event["t_us"]),
                resigned.get((event["writer"], term.epoch), FOREVER),
                f"node {term.node} has lost /controller, but is still the controller of epoch {term.epoch}",
                node=term.node,
                epoch=term.epoch,
            )
        return deadlines.verdict()
