"""Only what preceded a fault's request belongs to the state that it met."""

import pytest

from kcontroller_chaos.evaluation.cluster_states import fault_states
from kcontroller_chaos.evaluation.recovery import elections, fault_records
from tests.tools.histories.cluster_verdicts import cluster, controls, delete, fails_over, leads, txn
from tests.tools.histories.events import fault_step, history, observed_fault

FAULT = observed_fault(10, 20)
STEADY = ["steady"]
NEW_CONTROLLER = [txn(7, delete("/controller")), controls(8, 2, 2)]


def states(run):
    return fault_states(run, fault_records(run), elections(run), program=False).get(("f", 1))


BORDERS = {
    "last transaction before it": ([leads(10, -1)], ["offline partitions"]),
    "first transaction after it": ([leads(10.001, -1)], STEADY),
    "fault applied at that time": (observed_fault(10, 11, name="g"), ["another fault"]),
    "fault applied later": (observed_fault(11, 12, name="g"), STEADY),
    "fault healed at that time": (observed_fault(9, 10, name="g"), STEADY),
    "same fault on another node": (observed_fault(9, 11, node=2), STEADY),
    "election just before it": ([controls(10, 2, 2)], ["controller failover"]),
    "later election": ([controls(11, 2, 2)], STEADY),
    "failover that ends at that time": ([*NEW_CONTROLLER, fails_over(10, 2, 2)], STEADY),
    "failover that ends later": ([*NEW_CONTROLLER, fails_over(11, 2, 2)], ["controller failover"]),
    "abandoned failover": ([*NEW_CONTROLLER, txn(9, delete("/controller"))], ["no controller"]),
}


@pytest.mark.parametrize(("events", "expected"), BORDERS.values(), ids=BORDERS)
def test_states_at_the_request(events, expected):
    assert states(cluster(*FAULT, *events)) == expected


RECORDS = {
    "fault that was not applied": (cluster(FAULT[0]), None),
    "request without a zxid": (cluster(fault_step(10, "asked"), fault_step(10, "applied")), None),
    "unreadable log": (cluster(*FAULT, log_error="damaged"), None),
    "before the first election": (history(*FAULT, controls(11, 0, 1), fails_over(12, 0, 1)), ["no controller"]),
    "brokers that record no failover": (history(controls(1, 0, 1), *FAULT), STEADY),
    "first failover": (history(controls(1, 0, 1), *FAULT, fails_over(12, 0, 1)), ["controller failover"]),
}


@pytest.mark.parametrize(("run", "expected"), RECORDS.values(), ids=RECORDS)
def test_a_state_needs_evidence(run, expected):
    assert states(run) == expected
