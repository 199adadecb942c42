"""The outages that a `produce` workload measures on a simulated cluster."""

import json
from collections import defaultdict
from itertools import pairwise
from random import Random  # noqa: TID251 - seeded, and outside any run

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec
from tests.tools.tiers import exhaustive_except

pytestmark = pytest.mark.simulated

CLUSTER = """
[campaign]
name = "outages"
duration_s = 14
[cluster]
nodes = 4
session_timeout_ms = 3000
[[topics]]
name = "orders"
replicas = [[1, 2, 3], [2, 3, 0]]
"""
GENERATOR = """
[generator]
faults = ["kill", "pause", "graceful_stop", "session_expiry", "partition:all", "partition:client", "partition:data"]
lasting_s = [0.5, 5]
max_concurrent = 2
heal_before_end_s = 1
"""


def table(header, **keys):
    return f"{header}\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def producer(**keys):
    return table("[[workload]]", kind="produce", **keys)


def on_leader(kind):
    return table("[[faults]]", kind=kind, target="node:1", at_s=6, duration_s=6)


def run(*tables, seed=1, out=None, **limits):
    text = "".join([CLUSTER, *tables, table("[thresholds]", **limits)])
    storage = {"out": out} if out else {"keep": False}
    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, backend="sim", seed=seed, **storage)])
    return summary


def outage_limit(summary):
    return next(entry for entry in summary.invariants if entry["name"] == "max_longest_outage_s")


def longest_gap_s(directory):
    """Reads only operations.jsonl. A partition's first and last steps count as acknowledgements."""
    by_partition = defaultdict(list)
    for line in (directory / "operations.jsonl").read_text().splitlines():
        step = json.loads(line)
        if step["f"] == "produce":
            by_partition[step["partition"]].append(step)
    gaps_us = []
    for steps in by_partition.values():
        acks = [steps[0], *(step for step in steps if step["type"] == "ok"), steps[-1]]
        gaps_us += [later["t_us"] - earlier["t_us"] for earlier, later in pairwise(acks)]
    return max(gaps_us) / 1e6


@pytest.mark.parametrize("seed", exhaustive_except(range(840_001, 840_201), 840_001, 840_002, 840_003))
def test_the_figure_agrees_with_the_gaps_between_acknowledgements(seed, tmp_path):
    draw = Random(seed)
    rate = draw.choice([2, 5])
    guarantee = draw.choice([{}, {"idempotent": True}, {"acks": 1}])
    workload = producer(rate=rate, clients=draw.choice([1, 2]), timeout_s=draw.choice([1, 4]), **guarantee)
    summary = run(GENERATOR, workload, seed=seed, out=tmp_path, max_longest_outage_s=3)

    gap_s = longest_gap_s(summary.directory)
    longest_s = summary.details["figures"]["longest_outage_s"]
    pause_s = 1.5 / rate
    assert (longest_s or 0) <= gap_s <= max(longest_s or 0, 0.5) + pause_s
    verdict = outage_limit(summary)["verdict"]
    if verdict == "unknown":
        is_unfinished = "stopped during an outage" in outage_limit(summary)["seen"]
        assert 3 < gap_s <= 3 + 2 * pause_s or (is_unfinished and gap_s <= 3)
    else:
        assert verdict == ("violated" if gap_s > 3 else "held")


def test_only_the_outage_limit_notices_a_paused_leader():
    limits = {"max_longest_outage_s": 1, "max_recovery_ms": 500, "max_leaderless_partition_s": 1}
    summary = run(producer(), on_leader("pause"), **limits)
    assert summary.violated == ("max_longest_outage_s",)
    assert outage_limit(summary)["witness"]["partition"] == "orders-0"
    assert outage_limit(summary)["witness"]["faults"] == ["fault-0"]
    (note,) = summary.notes
    assert note.startswith("outages are measured with")


@pytest.mark.parametrize(("rate", "verdict"), [(5, "held"), (0.3, "unknown")])
def test_a_slow_producer_cannot_decide_a_clean_handover(rate, verdict):
    summary = run(producer(rate=rate), on_leader("graceful_stop"), max_longest_outage_s=1, max_client_unavailable_s=1)
    assert outage_limit(summary)["verdict"] == verdict
    assert any("`rate`" in note for note in summary.notes) == (verdict == "unknown")


def test_a_producer_without_acknowledgements_measures_nothing():
    summary = run(producer(acks=0), on_leader("kill"), max_longest_outage_s=60)
    assert outage_limit(summary)["verdict"] == "unknown"
    assert summary.details["figures"]["longest_outage_s"] is None


def test_a_workload_that_waits_while_another_is_served_gets_a_note():
    summary = run(producer(), producer(acks=1), on_leader("partition") + 'mode = "data"\n', max_longest_outage_s=2)
    assert outage_limit(summary)["verdict"] == "unknown"
    assert "acknowledged only writes with acks=1" in outage_limit(summary)["seen"]
    assert summary.details["figures"]["longest_outage_s"] < 1
    _timeouts, note = summary.notes
    assert note.startswith("the workload produce-0 waited ")


def test_topics_without_a_producer_are_named():
    idle = table("[[topics]]", name="idle", replicas=[[1]])
    summary = run(idle, producer(topic="orders"), on_leader("graceful_stop"))
    assert summary.notes == ["no producer measured the outages of idle"]


def test_creating_and_deleting_another_topic_excuses_no_outage():
    creation = table("[[workload]]", kind="admin", action="create_topic", topic="late", at_s=2)
    deletion = table("[[workload]]", kind="admin", action="delete_topic", topic="late", at_s=4)
    summary = run(producer(topic="orders"), creation, deletion, on_leader("pause"), max_longest_outage_s=1)
    assert outage_limit(summary)["verdict"] == "violated"
