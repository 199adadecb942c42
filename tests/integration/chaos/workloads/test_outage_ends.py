"""What ends an outage: one or two request timeouts, the end of a session, or the healing of the fault."""

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec
from kcontroller_chaos.search.describe import summary_line
from tests.tools.campaign_texts import shrunk_text

pytestmark = pytest.mark.simulated

GATE = """
campaign = {{ name = "gate", duration_s = 1 }}
cluster = {{ session_timeout_ms = 2000 }}
thresholds = {{ max_longest_outage_s = 4 }}
topics = [{{ name = "orders", replicas = [{replicas}] }}]
workload = [{{ kind = "produce", request_timeout_s = 3, rate = 4, ready_s = 30, {producer} }}]
faults = [{{ {fault}, target = "node:1", at_s = 0, spread_s = 0, duration_s = {duration_s} }}]
"""
ISOLATION = 'kind = "partition", mode = "all"'
PAUSE = 'kind = "pause"'
KILL = 'kind = "kill"'


def run(fault, duration_s, *, producer="idempotent = true", replicas=(1, 2, 0), shrunk=False):
    text = GATE.format(fault=fault, duration_s=duration_s, producer=producer, replicas=list(replicas))
    if shrunk:
        text = shrunk_text(text)
    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, backend="sim", keep=False)])
    return summary


@pytest.mark.parametrize(
    ("fault", "options", "outage_s", "verdict"),
    [
        pytest.param(ISOLATION, {}, 6, "violated", id="isolated"),
        pytest.param(ISOLATION, {"producer": "idempotent = false"}, 6, "violated", id="not idempotent"),
        pytest.param(ISOLATION, {"producer": "retry_same_leader = false"}, 3, "held", id="turned off"),
        pytest.param(ISOLATION, {"shrunk": True}, 3, "held", id="old shrunk file"),
        pytest.param(PAUSE, {}, 3, "held", id="silent"),
    ],
)
def test_only_a_leader_that_responds_costs_two_request_timeouts(fault, options, outage_s, verdict):
    summary = run(fault, 8, **options)

    assert (int(summary.details["figures"]["longest_outage_s"]), summary.verdict) == (outage_s, verdict)
    assert "healed" not in summary_line(summary)


@pytest.mark.parametrize(
    ("fault", "duration_s", "replicas", "is_said"),
    [
        pytest.param(PAUSE, 1.2, (1, 2, 0), True, id="short pause"),
        pytest.param(KILL, 3.2, (1,), True, id="the only replica returns"),
        pytest.param(KILL, 0.2, (1, 2, 0), False, id="the restart waits for the session's end"),
        pytest.param(KILL, 3.2, (1, 2, 0), False, id="failover"),
    ],
)
def test_the_line_says_if_the_healing_ended_the_longest_outage(fault, duration_s, replicas, is_said):
    summary = run(fault, duration_s, replicas=replicas)

    assert summary.verdict == "held"
    assert "longest outage" in summary_line(summary)
    assert ("s (until its fault was healed)" in summary_line(summary)) == is_said
