"""A lost acknowledged write violates a `[system]` campaign, unless `max_writes_lost` allows it."""

from dataclasses import asdict, replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.defaults import as_new_file
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.search import RunSpec, StoredSchedule
from kcontroller_chaos.search.spec import with_stated_limits_only
from tests.tools.campaign_texts import shrunk_text
from tests.tools.histories.service_runs import CAMPAIGN, Service

LIMIT = "max_writes_lost"
SERVICE = f"""{CAMPAIGN}
[[workload]]
kind = "command"
command = "true"
final_command = "true"
"""
NEW = RunSpec(campaign=SERVICE)
STORED = replace(NEW, schedule=StoredSchedule(1, ()))


def limits_of(spec, stored=(0,), **recorded):
    """Returns the entries of the limits, if the values 0 and 1 are acknowledged and the final read returns `stored`."""
    campaign = spec.load_campaign()
    service = Service().write(1, 0, "ok").write(2, 0, "ok")
    if stored is not None:
        service.final_read(list(stored))
    run = {
        "system": campaign.program.description,
        "defaults": campaign.defaults,
        "thresholds": asdict(campaign.thresholds),
    }
    return evaluate_history(service.history(), invariants=(), run=run | recorded)["invariants"]


def test_a_loss_violates_and_says_how_to_allow_it():
    (entry,) = limits_of(NEW)
    assert (entry["name"], entry["verdict"], entry["seen"]) == (LIMIT, "violated", "writes_lost is 1; the limit is 0")
    assert f"unless `{LIMIT}` in [thresholds] allows it" in entry["expected"]


@pytest.mark.parametrize("stored", [(0, 1), None], ids=["no loss", "no final read"])
def test_without_a_proven_loss_the_default_leaves_no_trace(stored):
    assert limits_of(NEW, stored) == []


@pytest.mark.parametrize(("value", "verdicts"), [("0", ["violated"]), ("1", ["held"]), ("inf", [])])
def test_a_stated_limit_replaces_the_default(value, verdicts):
    spec = RunSpec(campaign=f"{SERVICE}[thresholds]\n{LIMIT} = {value}\n")
    assert [entry["verdict"] for entry in limits_of(spec)] == verdicts


def test_the_invariant_replaces_the_default():
    assert limits_of(NEW, invariants=[{"kind": "no_lost_writes"}]) == []


def test_the_default_can_be_a_known_failure():
    known = f'[[expected]]\ninvariant = "{LIMIT}"\nreason = "accepted"\nuntil = 2999-01-01\n'
    (expected,) = RunSpec(campaign=SERVICE + known).load_campaign().expected
    assert expected.invariant == LIMIT


@pytest.mark.parametrize(
    "spec",
    [
        STORED,
        RunSpec(campaign=shrunk_text(SERVICE)),
        replace(STORED, defaults={"default_loss_limit": False}),
        RunSpec(campaign=as_new_file(SERVICE.encode(), Path("c.toml"), {"default_loss_limit": False}).decode()),
        with_stated_limits_only(NEW),
    ],
    ids=["old regression test", "old shrunk file", "run of schema 19", "its file in a report", "compare"],
)
def test_the_default_is_off(spec):
    assert limits_of(spec) == []


@pytest.mark.parametrize(
    ("spec", "skips"), [(NEW, False), (STORED, True), (RunSpec(campaign=shrunk_text(SERVICE)), True)]
)
def test_only_stored_data_skips_an_unread_node(spec, skips):
    (client,) = spec.load_campaign().client_workloads
    assert client.workload.skip_unread_nodes == skips


def test_a_replay_keeps_the_default():
    (entry,) = limits_of(replace(STORED, defaults=NEW.load_campaign().defaults))
    assert entry["verdict"] == "violated"
