"""A controller that no longer owns /controller resigns in time, once it can reach ZooKeeper.

A replaced controller that stays active keeps sending requests and answering brokers.
"""

from __future__ import annotations

from collections.abc import Iterator

from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.judge import Obligation
from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import DeadlineInvariant
from pytest_kcontroller.model.history import ControllerElected, ControllerResigned


class DeposedResignInTime(DeadlineInvariant):
    name = "deposed-resign-in-time"
    kind = LIVENESS
    expected = "a controller that has lost /controller resigns in time"
    source = "kafka.controller.KafkaController.maybeResign; KAFKA-2437 (fixed in Kafka 0.9)"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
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
            span = max(term.end_us, event["t_us"]), resigned.get((event["writer"], term.epoch), FOREVER)
            if span[1] < FOREVER or any(
                span[0] < end_us for _, end_us in lives
            ):  # a dead process has nothing to resign
                seen = f"node {term.node} has lost /controller, but is still the controller of epoch {term.epoch}"
                witness = {"node": term.node, "epoch": term.epoch}
                yield Obligation(span, model.responsive(term.node).within(lives), model.bound_us, seen, witness)
