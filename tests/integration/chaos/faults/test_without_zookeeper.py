"""A fault on a broker while ZooKeeper is down, which cannot end the broker's session until it is back."""

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow

CAMPAIGN = """
campaign = {{ name = "zone", duration_s = 1 }}
topics = [{{ name = "orders", replicas = [[1, 2, 0]] }}]

[[faults]]
id = "outage"
kind = "{outage}"
at_s = 0
duration_s = 12

[[faults]]
kind = "{kind}"
target = "leader-of:orders-0"
when = "observed:outage"
"""


def run(kind, outage, **options):
    text = CAMPAIGN.format(kind=kind, outage=outage)
    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, backend="process", **options)])
    return summary


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("kind", "outage"),
    [
        ("graceful_stop", "zookeeper_restart"),
        exhaustive("kill", "zookeeper_restart"),
        exhaustive("pause", "zookeeper_pause"),
        exhaustive("restart", "zookeeper_restart"),
        exhaustive("bounce", "zookeeper_restart"),
    ],
)
def test_the_fault_is_observed_once_zookeeper_is_back(kind, outage, tmp_path):
    summary = run(kind, outage, out=tmp_path)

    zookeeper, broker = summary.details["faults"]
    assert summary.verdict == "held", broker
    assert broker["applied_us"] < zookeeper["applied_us"] + 12e6 < broker["observed_us"]


@pytest.mark.exhaustive
def test_a_fault_that_was_not_injected_is_still_not_observed(tmp_path):
    summary = run("kill", "zookeeper_restart", out=tmp_path, noop_fault="kill")

    assert summary.parts["observed"]["verdict"] == "environment"
