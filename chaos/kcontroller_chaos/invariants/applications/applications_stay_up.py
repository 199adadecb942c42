"""A Kafka `command` does not exit with an error once it has made progress, or has met `ready` and a fault.

Any other error of a `command` ends the run with the verdict environment. Only runs with a `command` list this invariant.
"""

from kcontroller_chaos.analysis.clients.applications.activity import FIRST_SCHEMA, activities
from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import consumer_verdicts, further_findings
from kcontroller_chaos.analysis.clients.records.commands import applications, missing_feature
from kcontroller_chaos.analysis.faults import all_fault_periods, describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.operations import OK, TOPIC_READ
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import WorkloadCrashedLine
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import RunEnded, WorkloadCrashed, WorkloadExited

_RESTART_HINT = "if a supervisor restarts it in production, set `respawn = true`"


class ApplicationsStayUp(Invariant):
    name = "applications-stay-up"
    kind = SAFETY
    expected = f"your client survives the errors that faults cause; {_RESTART_HINT}"
    source = "this project: a Kafka client is the system under test"
    needs_commands = True

    def check(self, history: History) -> Verdict:
        if history.schema < FIRST_SCHEMA:
            return Verdict.of(0, "the run did not record crashes")
        first_fault_us = min((fault.asked_us for fault in all_fault_periods(history)), default=FOREVER)
        copies = sum(application.copies for application in applications(history).values())
        exposed = copies - sum(event["t_us"] < first_fault_us for event in history.of(WorkloadExited))

        crashes = history.of(WorkloadCrashed)
        doubts = [_doubt(history, crash, first_fault_us) for crash in crashes]
        proven = [crash for crash, doubt in zip(crashes, doubts, strict=True) if not doubt]
        if proven:
            first = proven[0]
            more = further_findings(len(proven) - 1)
            witness = {"t_us": first["t_us"], "workload": first["workload"], "copy": first["copy"]}
            seen = _describe(history, first) + more
            return Verdict.violated(
                max(exposed, 1), seen=seen, where=first["log"], witness=witness | {"status": first["status"]}
            )
        if doubts:
            return Verdict.unknown(doubts[0])
        if not history.of(RunEnded):
            return Verdict.of(0, "the run did not finish")
        return Verdict.of(exposed if first_fault_us < FOREVER else 0, "no client ran during a fault")


def _doubt(history: History, crash: WorkloadCrashedLine, first_fault_us: int) -> str:
    """Returns why the crash need not be a bug of the client, or an empty string."""
    why = missing_feature(history)
    if why and not _has_worked(history, crash["workload"]):
        return f"the workload {crash['workload']} did no work, and {why}; {_describe(history, crash)}"
    if crash["t_us"] < first_fault_us and not _has_worked(history, crash["workload"]):  # the fault was skipped
        return _describe(history, crash)
    return ""


def _has_worked(history: History, workload: str) -> bool:
    """A client with `expect` need not print steps."""
    if any(activity.has_worked for (name, _), activity in activities(history).items() if name == workload):
        return True
    consumer = consumer_verdicts(history).consumers.all.get(workload)
    if consumer is not None and consumer.first_us is not None:
        return True
    outputs = applications(history)[workload].outputs
    reads = (step for step in history.operations() if step["f"] == TOPIC_READ and step["type"] == OK)
    return any(log["end"] for step in reads if step["topic"] in outputs for log in step["logs"])


def _describe(history: History, crash: WorkloadCrashedLine) -> str:
    t_us = crash["t_us"]
    status = crash["status"]
    ending = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
    output = f"its last output: {' | '.join(crash['output'])}" if crash["output"] else "it printed nothing"
    name = crash["workload"]
    application = applications(history).get(name)
    who = f"copy {crash['copy']} of the workload {name if application is None else application.describe(name)}"
    when = f"at {seconds(t_us)}, {describe_faults(history, t_us, t_us)}"
    return f"{who} {ending} {when}; {output}"
