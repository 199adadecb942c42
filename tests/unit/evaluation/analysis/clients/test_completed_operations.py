"""Which operations count as the work of a workload."""

from kcontroller_chaos.analysis.clients.records.completed import Completed
from kcontroller_chaos.history.operations import ADMIN_REQUEST
from tests.tools.named_rows import table


def step(f, **fields):
    return {"workload": "w", "f": f, "type": "ok", "topic": "t", **fields}


COUNTS = {
    "only successes": ([step("produce"), step("produce"), step("produce", type="fail")], {"w: produce": 2}),
    "records, not polls": ([step("consume", records=[1, 2, 3])], {"w: consume": 3}),
    "each record once": ([step("client-consume", value=value) for value in "aba"], {"w: client-consume": 2}),
    "no read of the harness": ([step("final-read"), step("write")], {"w: write": 1}),
}


@table("steps,counts", COUNTS)
def test_completed_operations(steps, counts):
    completed = Completed()
    assert list(completed.counting(steps)) == steps
    assert completed.counts == counts


def test_topic_of_a_failed_admin_request_is_short_lived():
    completed = Completed()
    list(completed.counting([step("produce"), step(ADMIN_REQUEST, topic="short", type="fail")]))
    assert completed.admin_topics == {"short"}
