"""Every record that is read was produced to that partition, by an operation that did not fail.

A produce that ended in `fail` was certainly not written; one that ended in `info` may or may not appear. A topic is
skipped if no recorded operation produced to it.

A value that no operation sent to the topic is skipped if a `command` may have written it. A `command` cannot have if it
prints only `produce` and `consume` steps, and either prints an `invoke` for each of its records of that topic, or only
consumes the topic. A health check may have written any such value that does not start with a workload's id.
"""

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class OnlyProducedRecords(Invariant):
    name = "only-produced-records"
    kind = SAFETY
    expected = "every record that is read was produced to that partition, by an operation that did not fail"
    source = "Jepsen's Kafka workload (aborted read)"
    needs_records = True

    def check(self, history: History) -> Verdict:
        analysis = analyse(history)
        return analysis.verdict(analysis.origin, "no record was read")
