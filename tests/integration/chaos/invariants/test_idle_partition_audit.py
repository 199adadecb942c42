"""The auditors only count the repeated entries of a Fetch. They still report a bug that affects only those."""

import itertools

import pytest

from kcontroller_chaos import search
from pytest_kcontroller.broker.replication import leader
from pytest_kcontroller.broker.replication.fetcher import Fetcher
from pytest_kcontroller.broker.replication.handlers import fetch
from pytest_kcontroller.broker.replication.purgatory import Purgatory

pytestmark = pytest.mark.simulated

CAMPAIGN = """
campaign = { name = "idle", duration_s = 11 }
topics = [{ name = "orders", replicas = [[1, 2, 0], [1, 0, 2], [1, 2, 0]] }]
workload = [{ kind = "produce", rate = 0.5, timeout_s = 3 }]
faults = [{ kind = "partition", mode = "data", target = "node:2", at_s = 4, duration_s = 6 }]
cluster = { nodes = 3, config = { "replica.lag.time.max.ms" = 1000, "replica.fetch.backoff.ms" = 100 } }
"""


def violated():
    spec = search.RunSpec(campaign=CAMPAIGN, backend="sim", keep=False)
    (run,) = search.run(spec, [1], executor=search.InProcessExecutor())
    return {entry["name"] for entry in run.invariants if entry["verdict"] == "violated"}


def test_correct_broker_holds():
    assert not violated()


def test_a_follower_that_omits_an_idle_partition_is_reported(monkeypatch):
    request = Fetcher._fetch_request
    counts = {}

    def omitting(self, partitions):
        is_omitted = next(counts.setdefault(self, itertools.count(1))) in (9, 10) and len(partitions) > 1
        return request(self, dict(list(partitions.items())[1:]) if is_omitted else partitions)

    monkeypatch.setattr(Fetcher, "_fetch_request", omitting)
    assert "followers-fetch-in-time" in violated()


def test_a_lower_high_watermark_of_an_idle_partition_is_reported(monkeypatch):
    result = fetch._empty_result
    calls = itertools.count()
    monkeypatch.setattr(fetch, "_empty_result", lambda number, end: result(number, end - (next(calls) == 60)))
    assert "leader-responses-valid" in violated()


@pytest.mark.parametrize("method", [(Purgatory, "wake"), (leader.Leader, "shrunk_isr")], ids=lambda method: method[1])
def test_an_omitted_step_between_repeats_is_reported(method, monkeypatch):
    monkeypatch.setattr(*method, lambda *_: None)
    assert violated()
