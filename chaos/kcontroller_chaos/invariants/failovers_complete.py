"""Three controller failovers in a row never fail. Being replaced or losing the session does not count as failing.

Repeated failures mean that the cause is stored in ZooKeeper. The cluster then has no working controller, whichever node
is elected.

Losing the session or being replaced does not count as a failure.
"""

from __future__ import annotations

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ControllerFailover, ControllerResigned

MAX_CONSECUTIVE_FAILURES = 2
FAILOVER_FAILED = "its failover failed"
"""The start of the reason that `Controller.elect` records when it resigns because its failover raised."""


class FailoversComplete(Invariant):
    name = "failovers-end"
    kind = SAFETY
    expected = "failover never fails three times in a row"
    source = "kafka.controller.KafkaController.onControllerFailover; seen in Kafka 2.8.2 and 3.9.1"

    def check(self, history: History) -> Verdict:
        terms = sorted(history.of(ControllerFailover, ControllerResigned), key=lambda event: int(event["epoch"]))
        checks, failed = 0, list[Event]()
        for term in terms:
            if term["kind"] == ControllerFailover.kind:
                checks, failed = checks + 1, []
            elif str(term["reason"]).startswith(FAILOVER_FAILED):
                failed.append(term)
            if len(failed) > MAX_CONSECUTIVE_FAILURES:
                epochs = [event["epoch"] for event in failed]
                seen = f"the controllers of epochs {epochs} resigned: {term['reason']}"
                witness = {"epochs": epochs, "reason": term["reason"]}
                return Verdict.violated(checks + 1, seen=seen, where=f"epoch {epochs[0]}", witness=witness)
        return Verdict.of(checks)
