"""A plugin's options keep their meaning in a worker, a stored run and a shrunk campaign."""

import json
import sys
from dataclasses import replace

import pytest

from kcontroller_chaos.campaign.toml_writer import with_defaults
from kcontroller_chaos.runner.run import cluster_settings
from kcontroller_chaos.search.executor import run
from kcontroller_chaos.search.replaying import StoredRun
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.plugin.options import split_choice

pytestmark = pytest.mark.simulated

PLUGIN = """
from pytest_kcontroller.hookspecs import hookimpl

class Weighted:
    name = "weighted"

    def __init__(self, weights):
        self.weights = weights

    def select(self, partition, reason):
        return None

@hookimpl
def kcontroller_leader_selectors():
    return [Weighted]
"""


@pytest.fixture
def spec(tmp_path, monkeypatch):
    (tmp_path / "kct_stored.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    yield RunSpec(
        campaign='[campaign]\nname = "short"\nduration_s = 1\n',
        backend="sim",
        plugins=("kct_stored",),
        selectors={"offline": {"name": "weighted", "weights": {2: 5}}},
        out=tmp_path / "runs",
    )
    sys.modules.pop("kct_stored", None)


def weights_of(settings):
    return split_choice(settings.selectors["offline"])[1]["weights"]


def test_spec_keeps_integer_keys_in_json(spec):
    assert RunSpec.from_json(spec.to_json()) == spec


def test_written_campaign_keeps_integer_keys(spec):
    campaign = spec.load_campaign()
    text = with_defaults(campaign, cluster_settings(campaign, spec), apache=False)
    assert weights_of(replace(spec, campaign=text).load_campaign().cluster) == {2: 5}


def test_stored_run_keeps_integer_keys(spec):
    assert weights_of(StoredRun.load(run(spec)[0].directory).spec) == {2: 5}


@pytest.mark.slow
@pytest.mark.parametrize(("schema", "found"), [(8, None), (9, 5)])
def test_integer_finds_a_string_key_since_format_9(spec, schema, found):
    spec = replace(spec, selectors={"offline": {"name": "weighted", "weights": {"2": 5}}})
    file = run(spec)[0].directory / "run.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"schema": schema}))
    assert weights_of(StoredRun.load(file.parent).spec).get(2) == found
