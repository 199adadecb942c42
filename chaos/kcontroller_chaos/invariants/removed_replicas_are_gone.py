"""A broker deletes a replica on request, unless the request has an older leader epoch or the log directory has failed.

A reassignment does not retry the request, so a replica that is not deleted stays forever, unknown to the controller.
At the end, no broker has the log of a replica whose deletion it has confirmed.

A broker may reject the request if it has already reported the replica's log directory as failed.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._hosting import last_processes
from pytest_kcontroller.model.cluster import EPOCH_DURING_DELETE
from pytest_kcontroller.model.history import (
    BrokerBecomeFollower,
    BrokerBecomeLeader,
    BrokerLogDirFailed,
    BrokerLogDirOffline,
    BrokerStopReplica,
)
from pytest_kcontroller.wire.errors import ErrorCode


class RemovedReplicasAreGone(Invariant):
    name = "removed-replicas-are-gone"
    kind = SAFETY
    expected = "a broker deletes a replica on request, unless the request has an older leader epoch"
    source = "KAFKA-13972 (fixed in Kafka 3.5)"

    def check(self, history: History) -> Verdict:
        hosted: dict[tuple[str, str], int] = {}
        failed = history.of(BrokerLogDirOffline, BrokerLogDirFailed)
        checks = 0
        deleted: dict[tuple[str, str], Event] = {}
        events = history.rows(BrokerBecomeLeader, BrokerBecomeFollower, BrokerStopReplica)
        for event in sorted(events, key=lambda event: int(event["seq"])):
            replica = (str(event["writer"]), f"{event['topic']}-{event['partition']}")
            epoch = event["leader_epoch"]
            if event["kind"] != BrokerStopReplica.kind:
                hosted[replica] = epoch
                continue
            hosted_epoch = hosted.get(replica)
            if not event["delete"] or hosted_epoch is None or _is_offline(event, failed):
                continue

            checks += 1
            if event["refused"] == ErrorCode.NONE:
                del hosted[replica]
                deleted[replica] = event
            elif epoch >= hosted_epoch or epoch == EPOCH_DURING_DELETE:
                return _violated(checks, event, hosted_epoch)
        return _check_logs(history, deleted, checks)


def _check_logs(history: History, deleted: Mapping[tuple[str, str], Event], checks: int) -> Verdict:
    """Looks for logs that outlived their deletion. `deleted` has the confirmed deletions by process and partition."""
    processes = last_processes(history)
    for node, status in sorted(history.statuses.items()):
        for name in status.get("stray_logs", ()):
            request = deleted.get((processes.get(node, ""), name))
            if request is not None:
                seen = f"{request['writer']} confirmed the deletion of {name}, but still has its log"
                witness = {key: request[key] for key in ("topic", "partition", "t_us")} | {"node": request["writer"]}
                return Verdict.violated(checks, seen=seen, where=f"{request['writer']}, {name}", witness=witness)
    return Verdict.of(checks)


def _is_offline(request: Event, failed: Sequence[Event]) -> bool:
    """Whether the broker returned a storage error after it had reported the replica's, or its last, directory as failed."""
    if request["refused"] != ErrorCode.KAFKA_STORAGE_ERROR:
        return False
    name = f"{request['topic']}-{request['partition']}"
    for failure in failed:
        if failure["writer"] != request["writer"] or failure["seq"] >= request["seq"]:
            continue
        is_last_directory = "partitions" not in failure
        if is_last_directory or name in failure["partitions"]:
            return True
    return False


def _violated(checks: int, request: Event, hosted_epoch: int) -> Verdict:
    name = f"{request['topic']}-{request['partition']}"
    seen = (
        f"{request['writer']} keeps {name} (leader epoch {hosted_epoch}): it rejected a deletion request with leader epoch "
        f"{request['leader_epoch']} (error {request['refused']})"
    )
    witness = {"node": request["writer"], "topic": request["topic"], "partition": request["partition"]}
    witness |= {"leader_epoch": request["leader_epoch"], "hosted": hosted_epoch, "error": request["refused"]}
    return Verdict.violated(checks, seen=seen, where=f"{request['writer']}, {name}", witness=witness)
