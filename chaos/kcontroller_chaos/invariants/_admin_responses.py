"""Compares the responses that the `admin_client` workload received with those that it expected."""

from dataclasses import replace

from kcontroller_chaos.analysis.tolerances import EARLY_TIMEOUT_SHARE
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.operations import ADMIN_CLIENT, ADMIN_REQUEST, FILE_NAME, INVOKE, Operation
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.transactions import WIPE
from pytest_kcontroller.model.history import PluginJudged, StrategyCalled, WorkloadStarted
from pytest_kcontroller.model.situations import REJECTED
from pytest_kcontroller.wire.errors import ErrorCode

EXPECTED = "an admin request gets the response that follows from the client's earlier requests"
CIRCUMSTANTIAL = frozenset(
    {
        ErrorCode.NOT_CONTROLLER.name,
        ErrorCode.BROKER_NOT_AVAILABLE.name,
        ErrorCode.INVALID_REPLICATION_FACTOR.name,
        ErrorCode.TOPIC_DELETION_DISABLED.name,
    }
)
"""The errors that depend on the controller, the live brokers or the settings, which the client does not know."""
REJECTIONS = frozenset(
    {
        ErrorCode.UNKNOWN_SERVER_ERROR.name,
        ErrorCode.INVALID_PARTITIONS.name,
        ErrorCode.INVALID_REPLICA_ASSIGNMENT.name,
        ErrorCode.INVALID_TOPIC_EXCEPTION.name,
    }
)
"""The further errors that an assignment strategy's `AssignmentError` can become."""


def check_admin_responses(history: History, checks: int) -> Verdict:
    """Continues a check that has counted `checks` so far. Skips a run in which ZooKeeper lost its data."""
    has_client = any(event["name"] == ADMIN_CLIENT for event in history.of(WorkloadStarted))
    if not has_client or any(txn["type"] == WIPE for txn in history.txns):
        return Verdict.of(checks)
    rejected = _rejected_topics(history)
    sent_us: dict[int, int] = {}
    for step in history.operations():
        if step["f"] != ADMIN_REQUEST:
            continue
        if step["type"] == INVOKE:
            sent_us[step["id"]] = step["t_us"]
        elif step.get("responded"):
            checks += 1
            if step.get("error") in REJECTIONS and step["topic"] in rejected:
                continue
            if problem := _problem(step, step["t_us"] - sent_us[step["id"]]):
                seen = (
                    f"node {step['node']} responded to the request to {step['what']} ({step['topic']}) with {problem}"
                )
                witness = {"operation": step["id"], "node": step["node"], "topic": step["topic"], "t_us": step["t_us"]}
                where = f"{FILE_NAME}, operation {step['id']}"
                return replace(Verdict.violated(checks, seen=seen, where=where, witness=witness), expected=EXPECTED)
    return Verdict.of(checks)


def _rejected_topics(history: History) -> set[str]:
    """Returns the topics for which the assignment strategy rejected a request.

    The client leaves a topic after its first unexpected error, so that error belongs to the rejected request.
    """
    rejected = set()
    last_topics: dict[str, str] = {}
    for event in history.of(StrategyCalled, PluginJudged):
        if event["kind"] == StrategyCalled.kind:
            last_topics[event["writer"]] = event["topic"]
        elif REJECTED in event["situations"] and event["writer"] in last_topics:
            rejected.add(last_topics[event["writer"]])
    return rejected


def _problem(step: Operation, took_us: int) -> str | None:
    error = step.get("error", ErrorCode.NONE.name)
    expected = step["expected_error"]
    if error == expected:
        value = step.get("value")
        return None if value == step["expected_value"] else f"{value!r} instead of {step['expected_value']!r}"
    if error == ErrorCode.REQUEST_TIMED_OUT.name and expected == ErrorCode.NONE.name and step["timeout_ms"]:
        is_early = took_us < step["timeout_ms"] * 1000 * EARLY_TIMEOUT_SHARE
        return f"{error} after {took_us // 1000} ms of {step['timeout_ms']} ms" if is_early else None
    return None if error in CIRCUMSTANTIAL else f"{_describe(error)} instead of {_describe(expected)}"


def _describe(error: str) -> str:
    return "success" if error == ErrorCode.NONE.name else error
