"""Release 0.1.0 accepted these delays and observed them in simulated time."""

import pytest

from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "late"
duration_s = 700

[cluster]
session_timeout_ms = 40000

[[topics]]
name = "t"
partitions = 1
replication_factor = 3

[[faults]]
kind = "latency"
mode = "{mode}"
target = "controller"
delay_ms = {delay_ms}
at_s = 1
duration_s = 300
"""


@pytest.mark.parametrize(("mode", "delay_ms"), [("control", 70_000), exhaustive("zookeeper", 12_000)])
def test_a_long_delay_is_observed(tmp_path, mode, delay_ms):
    (tmp_path / "late.toml").write_text(CAMPAIGN.format(mode=mode, delay_ms=delay_ms))
    done = run_kcontroller("campaign", "run", "late.toml", "--backend", "sim", "--seeds", "1", cwd=tmp_path)
    assert (done.returncode, "1 of 1 faults applied" in done.stdout) == (0, True), done.stdout + done.stderr
