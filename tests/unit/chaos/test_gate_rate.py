"""The producers of a gate share their default rate, and a run keeps the one that it had."""

from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.runner.run import Options, check
from pytest_kcontroller.errors import NotOnThisBackend
from tests.tools.campaign_texts import copy_in_report
from tests.tools.named_rows import table

LIMIT = "max_longest_outage_s = 40"


def gate(partitions, limits=LIMIT, keys=""):
    return f"""
campaign = {{ name = "gate", duration_s = 60 }}
thresholds = {{ {limits} }}
topics = [{{ name = "orders", partitions = {partitions}, replication_factor = 3 }}]
workload = [{{ kind = "produce"{keys} }}]
faults = [{{ kind = "kill", target = "node:0", at_s = 0, duration_s = 45 }}]
""".encode()


def load(data, **options):
    return parse_campaign(data, Path("gate.toml"), **options)


def rate(data, **options):
    return load(data, **options).client_workloads[0].workload.rate


RATES = {
    "few partitions": (gate(16), 5),
    "they share the rate": (gate(200), 0.4),
    "a short limit needs more": (gate(200, "max_longest_outage_s = 10"), 1.5),
    "very many partitions": (gate(2000), 0.16),
    "the file states it": (gate(200, keys=", rate = 5"), 5),
    "other writes are lost within moments": (gate(200, keys=", acks = 1"), 5),
    "short outages count for a total": (gate(200, f"{LIMIT}, max_client_unavailable_s = 60"), 5),
    "no gate": (gate(200, ""), 5),
}


@table("data,expected", RATES)
def test_default_rate(data, expected):
    assert rate(data) == expected


def test_a_stored_run_and_its_copy_keep_their_rate():
    data = gate(200)
    recorded = load(data).defaults

    assert rate(data, stored=True) == 5
    assert rate(data, stored=True, defaults=recorded) == 0.4
    for defaults, expected in (({}, 5), (recorded, 0.4)):
        (producer,) = copy_in_report(data.decode(), defaults).load_campaign().client_workloads
        assert producer.workload.rate == expected


def test_only_a_simulation_runs_thousands_of_producers():
    campaign = load(gate(2000))

    assert check(campaign, Options(backend="sim"))
    with pytest.raises(NotOnThisBackend, match="more than 200 clients"):
        check(campaign, Options(backend="process"))
