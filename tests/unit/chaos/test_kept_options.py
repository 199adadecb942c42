"""An override that names the campaign's own plugin keeps the options of the file."""

from dataclasses import replace

import pytest

from kcontroller_chaos.runner.run import cluster_settings
from kcontroller_chaos.search import RunSpec, StoredSchedule
from kcontroller_chaos.search.compared_variants import variant_spec, with_schedule_of
from tests.tools.campaign_texts import HOLDS

PLUGIN = """
from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl

class Avoid(RankingSelector):
    name = "avoid"
    def __init__(self, brokers, weight=1):
        self.brokers = brokers
    def rank(self, partition, broker):
        return broker in self.brokers

@hookimpl
def kcontroller_leader_selectors():
    return [Avoid]
"""
AVOID = {"name": "avoid", "brokers": [0]}
WEIGHTED = {"name": "capacity-weighted", "capacities": {"0": 2}}
CHOICES = """selectors.offline = { name = "avoid", brokers = [0] }
assignment = { name = "capacity-weighted", capacities = { 0 = 2 } }
"""


@pytest.fixture
def spec(tmp_path, monkeypatch):
    (tmp_path / "kct_kept_options.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    text = HOLDS.replace("[[topics]]", f"{CHOICES}[[topics]]")
    return RunSpec(campaign=text, backend="sim", plugins=("kct_kept_options",))


def settings_of(spec):
    return cluster_settings(spec.load_campaign(), spec)


@pytest.mark.parametrize(
    ("selectors", "reason", "expected"),
    [
        ({"offline": "avoid"}, "offline", AVOID),
        ({"all": "avoid"}, "preferred", AVOID),
        ({"all": {"name": "avoid", "weight": 2}}, "offline", AVOID | {"weight": 2}),
        ({"offline": {"name": "avoid", "brokers": []}}, "offline", {"name": "avoid", "brokers": []}),
        ({"all": "least-loaded"}, "offline", "least-loaded"),
    ],
)
def test_a_selector_gets_the_options_that_the_override_lacks(spec, selectors, reason, expected):
    spec = replace(spec, selectors=selectors)
    spec.check()
    assert settings_of(spec).selectors[reason] == expected


@pytest.mark.parametrize(("name", "expected"), [("capacity-weighted", WEIGHTED), ("striped", "striped")])
def test_a_strategy_keeps_its_options(spec, name, expected):
    assert settings_of(replace(spec, assignment=name)).assignment == expected


def test_a_stored_schedule_runs_without_the_options_that_it_lacked(spec):
    stored = replace(spec, assignment="capacity-weighted", schedule=StoredSchedule(1, ()))
    assert settings_of(stored).assignment == "capacity-weighted"


def test_a_variant_keeps_the_options_of_the_flags_and_of_the_file(spec):
    campaign = spec.load_campaign()
    spec = replace(spec, selectors={"all": {"name": "avoid", "weight": 2}})
    variant = variant_spec(spec, campaign, {"selectors.offline": "avoid", "assignment": "capacity-weighted"}, "B")
    for settings in map(settings_of, (variant, with_schedule_of(campaign, variant))):
        assert settings.selectors["offline"] == AVOID | {"weight": 2}
        assert settings.assignment == WEIGHTED
