"""The controller completes a topic deletion only after every broker has confirmed the deletion of its replicas.

The controller records both the responses and the completion, so no clocks are compared.

Each broker gets two requests: stop the replica, then delete it. A controller that waits only for the first response
leaves the replica behind if the second request is lost.
"""

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.typed import ReplicasDeletedLine, TopicDeletionCompleteLine
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ReplicasDeleted, TopicDeletionComplete


class DeletedByEveryReplica(Invariant):
    name = "deleted-by-every-replica"
    kind = SAFETY
    expected = "a topic deletion completes only after every broker with a replica has confirmed it"
    source = "KAFKA-9946 (fixed in Kafka 2.6)"

    def check(self, history: History) -> Verdict:
        confirmed: dict[tuple[str, int, str, int], None] = {}
        """Confirmations as (process, controller epoch, partition, broker), since the topic was last deleted."""
        checks = 0
        for event in sorted(history.of(ReplicasDeleted, TopicDeletionComplete), key=lambda event: int(event["seq"])):
            term = str(event["writer"]), int(event["epoch"])
            if event["kind"] == ReplicasDeleted.kind:
                confirmed |= dict.fromkeys((*term, name, int(event["broker"])) for name in _partitions(event))
                continue
            for name, brokers in sorted(event["replicas"].items()):
                checks += 1
                missing = [broker for broker in brokers if (*term, name, broker) not in confirmed]
                if missing:
                    return _violated(checks, event, name, missing)
                for broker in brokers:
                    del confirmed[*term, name, broker]
        return Verdict.of(checks)


def _partitions(event: ReplicasDeletedLine | Event) -> list[str]:
    return [f"{topic}-{number}" for topic, columns in event["topics"].items() for number in columns["partition"]]


def _violated(checks: int, event: TopicDeletionCompleteLine | Event, name: str, missing: list[int]) -> Verdict:
    writer = event["writer"]
    topic = name.rpartition("-")[0]
    seen = f"{writer} completed the deletion of {topic} before brokers {missing} confirmed deleting {name}"
    witness = {"writer": writer, "seq": event["seq"], "t_us": event["t_us"], "epoch": event["epoch"]}
    return Verdict.violated(checks, seen=seen, where=f"{writer}, topic {topic}", witness=witness | {"missing": missing})
