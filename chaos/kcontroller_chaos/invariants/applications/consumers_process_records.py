"""A `command` with `consumes` processes every committed record of those topics, from where it began to fetch.

It is violated if a partition lacks a record and has no progress for the consumer's patience: the time to its first
progress, its group's session timeout and `catch_up_s`. A consumer that is still working at the end is unknown. Without
`consume` steps, commits show a stall but no loss. Only runs with such a consumer list this invariant.
"""

from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import combine, consumer_verdicts
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class ConsumersProcessRecords(Invariant):
    name = "consumers-process-records"
    kind = SAFETY
    expected = "your consumer processes every record that is in the final log"
    source = "at-least-once delivery (Kafka's design, Message Delivery Semantics)"
    needs_records = True
    needs_consumers = True

    def check(self, history: History) -> Verdict:
        verdicts = [judgement.verdict for judgement in consumer_verdicts(history).of_steps]
        return combine(verdicts, "no consumer printed a `consume` step")
