"""Each topic or sink in the `expect` of a `command` has the expected messages and no others.

With a `source`, a missing message is judged by the consumer's progress, as in `consumers-process-records`. An entry can
also forbid duplicates, another order and stale final values, by the rules of `kcluster.check`. Only runs with `expect`
list this invariant.
"""

from collections import Counter

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant


class ExpectedMessagesArrive(Invariant):
    name = "expected-messages-arrive"
    kind = SAFETY
    expected = "your application's messages arrive as its workload's `expect` declares"
    source = "end-to-end delivery (Kafka's design, Message Delivery Semantics)"
    needs_records = True
    needs_expect = True

    def check(self, history: History) -> Verdict:
        # Most campaigns do not need the checker.
        from kcontroller_chaos.analysis.clients.applications.arrivals import PROGRESS, arrivals
        from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import further_findings

        result = arrivals(history)
        violations = [finding for finding in result.findings if not finding.is_doubt]
        if not violations:
            verdict = Verdict.unknown(result.findings[0].text) if result.findings else Verdict.of(result.checks)
            return verdict.except_for(result.unchecked)
        counts = Counter(finding.check for finding in violations)
        examples = []
        for check, count in counts.items():
            first = next(finding for finding in violations if finding.check == check)
            more = further_findings(count - 1)
            examples.append(f"{first.text}{more}" if first.kind == PROGRESS else f"{check}: {first.text}{more}")
        violated = result.first_violation or Verdict.violated(0, seen="", where="the final logs", witness={})
        witness = {**(violated.witness or {}), "violated": dict(counts)}
        return Verdict.violated(result.checks, seen="; ".join(examples), where=violated.where, witness=witness)
