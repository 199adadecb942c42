"""While the controller and the nodes involved are healthy, requested and periodic work is done within a bound.

That covers new partitions, the ISR, deletions, reassignments, preferred and unclean elections, leader rebalancing,
notifications, failed log directories, controlled shutdowns and the operations of clients.
"""

from collections.abc import Iterator

from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.judge import Obligation
from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._duties import DUTIES
from kcontroller_chaos.invariants._duties.facts import Facts
from kcontroller_chaos.invariants._timed import DeadlineInvariant
from pytest_kcontroller.model.history import AdminInvoke, FaultAsked, TestAction, WorkloadStarted


class DueWorkIsDone(DeadlineInvariant):
    name = "due-work-is-done"
    kind = LIVENESS
    expected = "requested and periodic work is done in time whenever the controller and the nodes involved are healthy"
    source = "kafka.controller.KafkaController (its events and timers); KIP-112, KIP-455, KIP-460, KIP-497"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        facts = Facts(history)
        actions = history.of(FaultAsked, AdminInvoke, TestAction, WorkloadStarted)
        set_up_us = actions[0]["t_us"] if actions else FOREVER
        for duty in DUTIES:
            for due in duty(facts):
                start_us, end_us = due.span
                took_us = end_us - start_us
                # Work that is attempted only once gets a bound that only the whole span exceeds.
                bound_us = took_us - 1 if due.wait_us is None else model.bound_us + due.wait_us
                if took_us <= bound_us:
                    if end_us <= set_up_us:
                        continue  # it was part of the set-up
                    if not due.needs.covers(end_us - 1, model.bound_us):
                        continue  # something other than this work changed the state

                where = {"path": due.subject} if isinstance(due.subject, str) else due.subject._asdict()
                seen = f"{due.what} was not done"
                witness = {"duty": duty.__name__, **where}
                yield Obligation(
                    due.span, due.needs, bound_us, seen, witness, aspect=duty.__name__, signs=due.signs, nodes=due.nodes
                )
