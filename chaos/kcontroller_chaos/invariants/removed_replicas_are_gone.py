"""A broker deletes a replica on request, unless the request has an older leader epoch or the log directory has failed.

A reassignment does not retry the request, so a replica that is not deleted stays forever, unknown to the controller.
At the end, no broker has the log of a replica whose deletion it has confirmed.

A broker may reject the request if it has already reported the replica's log directory as failed.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from itertools import chain

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.typed import BrokerStopReplicaRow
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._hosting import batches_by_writer, last_processes
from pytest_kcontroller.model.cluster import EPOCH_DURING_DELETE
from pytest_kcontroller.model.history import BrokerLogDirFailed, BrokerLogDirOffline, BrokerStopReplica
from pytest_kcontroller.model.history.event import rows
from pytest_kcontroller.wire.errors import ErrorCode


class RemovedReplicasAreGone(Invariant):
    name = "removed-replicas-are-gone"
    kind = SAFETY
    expected = "a broker deletes a replica on request, unless the request has an older leader epoch"
    source = "KAFKA-13972 (fixed in Kafka 3.5)"

    def check(self, history: History) -> Verdict:
        failed = history.of(BrokerLogDirOffline, BrokerLogDirFailed)
        start = partial(_Deletions, failed)
        by_writer: dict[str, _Deletions] = {}
        for writer, batches in batches_by_writer(history).items():
            name = (_Deletions, writer)
            by_writer[writer] = memo_of(history).fold(name, batches, start, _Deletions.extend, given=failed)

        checked = [position for deletions in by_writer.values() for position in deletions.checked]
        refusals = [deletions.refusal for deletions in by_writer.values() if deletions.refusal is not None]
        if not refusals:
            return _check_logs(history, by_writer, len(checked))
        request, hosted_epoch = min(refusals, key=lambda refusal: _position(refusal[0]))
        checks = sum(position <= _position(request) for position in checked)
        return _violated(checks, request, hosted_epoch)


class _Deletions:
    """The deletions that one process was asked for, up to the first that it wrongly refused."""

    def __init__(self, failed: Sequence[Event]) -> None:
        self._failed = failed
        self._hosted: dict[str, int] = {}
        self.checked: list[tuple[int, int, str]] = []
        """The position of each request."""
        self.confirmed: dict[str, Event] = {}
        """The last confirmed request, by partition."""
        self.refusal: tuple[Event, int] | None = None
        """The refused request, and the replica's leader epoch."""

    def extend(self, batches: Iterable[Event]) -> None:
        for event in chain.from_iterable(map(rows, batches)):
            if self.refusal is None:
                self._apply(event)

    def _apply(self, event: Event) -> None:
        name = f"{event['topic']}-{event['partition']}"
        epoch = event["leader_epoch"]
        if event["kind"] != BrokerStopReplica.kind:
            self._hosted[name] = epoch
            return
        hosted_epoch = self._hosted.get(name)
        if not event["delete"] or hosted_epoch is None or _is_offline(event, self._failed):
            return

        self.checked.append(_position(event))
        if event["refused"] == ErrorCode.NONE:
            del self._hosted[name]
            self.confirmed[name] = event
        elif epoch >= hosted_epoch or epoch == EPOCH_DURING_DELETE:
            self.refusal = event, hosted_epoch


def _position(request: BrokerStopReplicaRow | Event) -> tuple[int, int, str]:
    """Orders the requests of all processes."""
    return int(request["seq"]), request["t_us"], request["writer"]


def _check_logs(history: History, by_writer: Mapping[str, _Deletions], checks: int) -> Verdict:
    """Looks for logs that outlived their deletion."""
    processes = last_processes(history)
    for node, status in sorted(history.statuses.items()):
        deletions = by_writer.get(processes.get(node, ""))
        for name in status.get("stray_logs", ()):
            request = None if deletions is None else deletions.confirmed.get(name)
            if request is not None:
                seen = f"{request['writer']} confirmed the deletion of {name}, but still has its log"
                witness = {key: request[key] for key in ("topic", "partition", "t_us")} | {"node": request["writer"]}
                return Verdict.violated(checks, seen=seen, where=f"{request['writer']}, {name}", witness=witness)
    return Verdict.of(checks)


def _is_offline(request: BrokerStopReplicaRow | Event, failed: Sequence[Event]) -> bool:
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


def _violated(checks: int, request: BrokerStopReplicaRow | Event, hosted_epoch: int) -> Verdict:
    name = f"{request['topic']}-{request['partition']}"
    seen = (
        f"{request['writer']} keeps {name} (leader epoch {hosted_epoch}): it rejected a deletion request with leader epoch "
        f"{request['leader_epoch']} (error {request['refused']})"
    )
    witness = {"node": request["writer"], "topic": request["topic"], "partition": request["partition"]}
    witness |= {"leader_epoch": request["leader_epoch"], "hosted": hosted_epoch, "error": request["refused"]}
    return Verdict.violated(checks, seen=seen, where=f"{request['writer']}, {name}", witness=witness)
