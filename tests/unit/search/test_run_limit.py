"""A simulated run has the same limit on real time, whether it is stored or not."""

import pytest

from kcontroller_chaos.backends import sim
from kcontroller_chaos.search import InProcessExecutor, RunSpec

GATE = """
[campaign]
name = "gate"
duration_s = 2
delay_s = 0

[cluster]
session_timeout_ms = 3000

[[topics]]
name = "orders"
partitions = 1
replication_factor = 3

[[workload]]
kind = "produce"

[[faults]]
kind = "pause"
target = "node:0"
at_s = 0.5
duration_s = 0.1

[thresholds]
max_longest_outage_s = 30
"""


@pytest.mark.parametrize("keep", [True, False])
def test_the_default_overtime_grows_with_each_fault_of_a_gate(keep, tmp_path, monkeypatch):
    limits_s = []
    wait_slices = sim.wait_slices

    def spy(limit_s):
        limits_s.append(limit_s)
        return wait_slices(limit_s)

    monkeypatch.setattr(sim, "wait_slices", spy)
    spec = RunSpec(campaign=GATE, backend="sim", keep=keep, out=tmp_path, env={"KC_TIMEOUT_SCALE": "1"})
    list(InProcessExecutor().run([spec]))
    assert limits_s == [2 + 600 + 2 * 3]
