"""A healthy node registers in time after it starts or loses its session.

The time counts from when ZooKeeper removes the previous registration, or from the node's start.
"""

from collections.abc import Iterator

from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.judge import Obligation
from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import DeadlineInvariant


class RegisteredInTime(DeadlineInvariant):
    name = "registered-in-time"
    kind = LIVENESS
    expected = "a healthy node whose id is free registers in time"
    source = "kafka.controller.KafkaController.processRegisterBrokerAndReelect; KAFKA-7165 (fixed in Kafka 2.2)"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        for node in model.nodes:
            # As in Kafka, a broker does not notice that another client has deleted its registration.
            registrations = model.registrations[node]
            next_starts_us = [registration.start_us for registration in registrations[1:]] + [FOREVER]
            unnoticed = []
            for registration, next_start_us in zip(registrations, next_starts_us, strict=False):
                if registration.edited_us < next_start_us:
                    unnoticed.append((registration.edited_us, next_start_us))
            able = model.responsive(node).without(unnoticed)

            started_us = model.processes[node][0].start_us
            for span in model.absent(node).within([(started_us, FOREVER)]).spans:
                yield Obligation(span, able, model.bound_us, f"node {node} is not registered", {"node": node})
