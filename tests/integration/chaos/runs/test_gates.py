"""A gate that sets no timeouts, spread or seeds finds the outages that Kafka's clients would have."""

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller import cli
from tests.tools.tiers import exhaustive, exhaustive_except

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

GATE = """
campaign = { name = "gate", duration_s = 80 }
thresholds = { max_longest_outage_s = %d }
topics = [{ name = "orders", replicas = [[0, 1, 2]] }]
workload = [{ kind = "produce", idempotent = true, rate = 2, ready_s = 30 }]
faults = [{ %s, duration_s = 60 }]
"""
PAUSED_LEADER = 'kind = "pause", target = "node:0", at_s = 0'
CUT_FOLLOWER = 'kind = "partition", mode = "data", target = "node:2", at_s = %d'


def verdicts(text, seeds=None):
    spec = RunSpec(campaign=text, backend="sim", keep=False)
    seeds = seeds or spec.load_campaign().seeds
    specs = [RunSpec(campaign=text, seed=seed, backend="sim", keep=False) for seed in seeds]
    return (run.verdict for run in InProcessExecutor().run(specs))


@pytest.mark.parametrize(("limit_s", "verdict"), [(10, "violated"), (40, "held")])
def test_a_paused_leader_costs_a_request_timeout(limit_s, verdict):
    assert list(verdicts(GATE % (limit_s, PAUSED_LEADER), [1])) == [verdict]


@pytest.mark.parametrize("at_s", exhaustive_except(range(16), 0, 7))
def test_the_default_seeds_find_the_long_outage_of_a_cut_follower(at_s):
    assert "violated" in verdicts(GATE % (40, CUT_FOLLOWER % at_s))


RACKS = """
campaign = { name = "rack", duration_s = 135 }
cluster = { nodes = 6, racks = { 0 = "a", 1 = "a", 2 = "b", 3 = "b", 4 = "c", 5 = "c" } }
thresholds = { max_longest_outage_s = 70 }
topics = [{ name = "orders", replicas = [%s] }]
workload = [{ kind = "produce", idempotent = true, rate = 0.5, ready_s = 30 }]
faults = [{ kind = "partition", mode = "all", target = "rack:%s", at_s = 0, duration_s = 130 }]
"""


@pytest.mark.parametrize(("replicas", "rack"), [([2, 4, 0], "b"), exhaustive([4, 2, 0], "c")])
def test_the_outage_of_an_isolated_rack_does_not_depend_on_its_broker_ids(replicas, rack):
    (run,) = InProcessExecutor().run([RunSpec(campaign=RACKS % (replicas, rack), backend="sim", keep=False)])
    assert run.details["figures"]["longest_outage_s"] == pytest.approx(60, abs=3)


def test_thresholds_of_a_spec_make_a_gate_too():
    text = (GATE % (10, PAUSED_LEADER)).replace("thresholds = { max_longest_outage_s = 10 }", "")
    campaign = RunSpec(campaign=text, thresholds={"max_longest_outage_s": 10}).load_campaign()
    assert campaign.cluster.session_timeout_ms == 18_000


@pytest.mark.exhaustive
def test_the_commented_gate_of_a_new_campaign_holds_with_kafkas_timeouts(tmp_path):
    file = tmp_path / "new.toml"
    assert cli.main(["campaign", "new", str(file)]) == 0
    before, _, rest = file.read_text().partition("# [thresholds]")
    gate, _, after = rest.partition("\n\n")
    text = before + "[thresholds]" + gate.replace("\n#", "\n") + "\n" + after

    assert RunSpec(campaign=text).load_campaign().cluster.session_timeout_ms == 18_000
    assert list(verdicts(text, [1])) == ["held"]
