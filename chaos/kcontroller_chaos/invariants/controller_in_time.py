"""A controller is elected in time whenever there is none and a healthy node exists, and it finishes its failover.

Detects a cluster that stays without a controller until some node restarts, and a failover that hangs.
"""

from collections.abc import Iterator

from kcontroller_chaos.analysis.facts.periods import Tenure
from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER
from kcontroller_chaos.analysis.judge import Obligation
from kcontroller_chaos.checking import LIVENESS, node_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import DeadlineInvariant
from pytest_kcontroller.model.history import ControllerElected, ControllerFailover


class ControllerInTime(DeadlineInvariant):
    name = "controller-in-time"
    kind = LIVENESS
    expected = "a healthy node becomes the controller in time when there is none, and finishes its failover in time"
    source = "kafka.controller.KafkaController.elect, onControllerFailover"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        vacant = ALWAYS.without((tenure.start_us, tenure.end_us) for tenure in model.controllers)
        unwatched = _deleted_during_failover(history, model)
        for node in model.nodes:
            candidate = model.responsive(node) & model.registered(node)
            seen = f"there is no controller, and node {node} is not elected"
            for span in vacant.spans:
                vacated_us, _ = span
                signs = ("unwatched-deletion",) if vacated_us in unwatched else ()
                yield Obligation(
                    span, candidate, model.bound_us, seen, {"node": node}, stalls=ALWAYS.spans, signs=signs
                )

        won = {(event["session"], event["epoch"]) for event in history.of(ControllerElected)}
        for term in model.terms:
            span = (term.start_us, _failover_us(history, term))
            able = model.in_term(term)
            seen = f"node {term.node} owns /controller, but has not finished its failover"
            signs = () if (term.session, term.epoch) in won else ("unnoticed-election",)
            yield Obligation(span, able, model.bound_us, seen, {"node": term.node}, stalls=ALWAYS.spans, signs=signs)


def _failover_us(history: History, term: Tenure) -> int:
    for event in history.of(ControllerFailover):
        if node_of(event) == term.node and event["zxid"] >= term.zxid:
            return int(event["t_us"])
    return FOREVER


def _deleted_during_failover(history: History, model: ClusterHealth) -> list[int]:
    """Returns the times at which a client deleted /controller before its owner had set the watch again."""
    ends = {term.end_us for term in model.terms if term.end_us < _failover_us(history, term) + model.bound_us}
    if not ends:
        return []
    return [txn["t_us"] for txn in history.txns if txn["t_us"] in ends and txn["type"] != "close-session"]
