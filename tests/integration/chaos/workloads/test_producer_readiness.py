"""With `ready_s`, the schedule waits for the first acknowledgements of a producer."""

import json

import pytest

from kcontroller_chaos.history.rundir import RunDirectory
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.errors import UsageError

pytestmark = pytest.mark.simulated

CAMPAIGN = """
campaign = { name = "ready", duration_s = 2 }
topics = [{ name = "orders", partitions = 3, replication_factor = 2 }]
faults = [{ kind = "pause", target = "node:1", at_s = 0, duration_s = 0.1 }]

[[workload]]
kind = "produce"
rate = 0.5
"""


def first_fault(campaign, out):
    """Returns the time of the fault, and the number of clients that had an acknowledgement by then."""
    (run,) = InProcessExecutor().run([RunSpec(campaign=campaign, backend="sim", out=out)])
    (fault,) = run.details["faults"]
    steps = map(json.loads, RunDirectory(run.directory).operations.read_text().splitlines())
    served = {step["process"] for step in steps if step["type"] == "ok" and step["t_us"] <= fault["asked_us"]}
    return fault["asked_us"] / 1e6, len(served)


@pytest.mark.parametrize(("key", "expected"), [("", 0), ("ready_s = 30", 3)])
def test_only_with_the_key_the_first_fault_waits_for_each_client(tmp_path, key, expected):
    at_s, served = first_fault(CAMPAIGN + key, tmp_path)
    assert served == expected
    assert at_s < 5


def test_the_schedule_starts_after_ready_s_if_every_write_is_rejected(tmp_path):
    rejecting = 'cluster.config = { "message.max.bytes" = 20 }'
    at_s, served = first_fault(rejecting + CAMPAIGN + "ready_s = 10", tmp_path)
    assert served == 0
    assert at_s == pytest.approx(10, abs=2)


def test_a_producer_without_acknowledgements_cannot_be_awaited():
    with pytest.raises(UsageError, match="acks=0 gets no acknowledgement"):
        RunSpec(campaign=CAMPAIGN + "ready_s = 5\nacks = 0", backend="sim").check()
