"""The timeouts on which a measured outage depends, and the writes that a producer abandoned because of them."""

from collections.abc import Collection

from kcontroller_chaos.analysis.clients.records.entries import PartitionLedger, Produced
from kcontroller_chaos.history.operations import INFO
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import WorkloadStarted
from pytest_kcontroller.wire.errors import ErrorCode


def request_timeouts_s(history: History, workloads: Collection[str]) -> list[float | None]:
    """Returns the distinct request timeouts of these workloads. None stands for those that are not known."""
    started = [event for event in history.of(WorkloadStarted) if event["workload"] in workloads]
    return list(dict.fromkeys(event.get("request_timeout_s") for event in started)) or [None]


def session_timeout_s(history: History) -> float | None:
    """Returns the brokers' session timeout when the workloads started, or None if the run did not record it."""
    for event in history.of(WorkloadStarted):
        if timeout_ms := event.get("session_timeout_ms"):
            return float(timeout_ms / 1000)
    return None


def stored_after_timeout(history: History, partition: PartitionLedger) -> list[Produced]:
    """Returns the sends of `produce` workloads that ran into a timeout, although the final log has their records."""
    timeouts_s = [event.get("request_timeout_s") for event in history.of(WorkloadStarted)]
    shortest_s = min(filter(None, timeouts_s), default=None)
    unknown = {value: produced for value, produced in partition.produced.items() if produced.outcome == INFO}
    if shortest_s is None or not unknown:
        return []
    stored = partition.committed_values()
    return [produced for value, produced in unknown.items() if value in stored and _timed_out(produced, shortest_s)]


def _timed_out(produced: Produced, timeout_s: float) -> bool:
    """A closed connection gives the same error as a missing response, but sooner."""
    if produced.error == ErrorCode.NETWORK_EXCEPTION.name:
        return produced.t_us - produced.sent_us >= timeout_s * 1e6
    return produced.error == ErrorCode.REQUEST_TIMED_OUT.name
