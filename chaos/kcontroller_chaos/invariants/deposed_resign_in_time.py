"""A controller that no longer owns /controller resigns in time, once it can reach ZooKeeper.

A replaced controller that stays active keeps sending requests and answering brokers.
"""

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
        resigned = {(event["writer"], event["epoch"]): event["t_us"] for event in history.of(ControllerResigned)}
        elections = {(event["session"], event["epoch"]): event for event in history.of(ControllerElected)}
        for term in model.terms:
            if term.node is None or term.epoch is None or term.end_us == FOREVER:
                continue
            election = elections.get((term.session, term.epoch))
            if election is None:
                continue

            writer = election["writer"]
            deposed_us = max(term.end_us, election["t_us"])
            resigned_us = resigned.get((writer, term.epoch), FOREVER)
            processes = model.processes[term.node]
            lives = [(process.start_us, process.end_us) for process in processes if process.writer == writer]
            if resigned_us == FOREVER and all(end_us <= deposed_us for _, end_us in lives):
                continue  # a dead process has nothing to resign

            able = model.responsive(term.node).within(lives)
            seen = f"node {term.node} has lost /controller, but is still the controller of epoch {term.epoch}"
            witness = {"node": term.node, "epoch": term.epoch}
            yield Obligation((deposed_us, resigned_us), able, model.bound_us, seen, witness)
