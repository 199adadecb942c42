"""While the controller and the nodes involved are healthy, requested and periodic work is done within a bound.

That covers new partitions, the ISR, deletions, reassignments, preferred and unclean elections, leader rebalancing,
notifications, failed log directories, controlled shutdowns and the operations of clients.
"""

from __future__ import annotations

from typing import Any

from kcontroller_chaos.analysis.liveness.deadlines import Deadlines
from kcontroller_chaos.analysis.liveness.violations import STALLED_CONTROLLER
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._duties import DUTIES
from kcontroller_chaos.invariants._duties.facts import Facts
from kcontroller_chaos.invariants._timed import TimedInvariant


class DueWorkIsDone(TimedInvariant):
    name = "due-work-is-done"
    kind = LIVENESS
    expected = "requested and periodic work is done in time whenever the controller and the nodes involved are healthy"
    source = "kafka.controller.KafkaController (its events and timers); KIP-112, KIP-455, KIP-460, KIP-497"

    def check_timed(self, history: History) -> Verdict:
        facts = Facts(history)
        deadlines = Deadlines(bound_us := facts.health.bound_us)
        deadlines.checks = sum(map(len, facts.periods.partitions.values())) + len(facts.periods.requests)
        for duty, follows_from in DUTIES.items():
            for due in duty(facts):
                (start_us, end_us), subject = due.span, due.subject
                deadlines.bound_us = end_us - start_us - 1 if due.wait_us is None else bound_us + due.wait_us
                where: dict[str, Any] = (
                    {"path": subject}
                    if isinstance(subject, str)
                    else {"topic": subject.topic, "partition": subject.partition}
                )
                deadlines.follows_from = (*follows_from, *due.follows_from, STALLED_CONTROLLER)
                deadlines.check(
                    due.needs,
                    start_us,
                    end_us,
                    f"{due.what} was not done",
                    nodes=due.nodes,
                    same_as=due.same_as,
                    duty=duty.__name__,
                    **where,
                )
        return deadlines.verdict()
