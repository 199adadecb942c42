"""A report judges the shards of a night together, on real runs."""

from xml.etree import ElementTree

import pytest

from kcontroller_reports.aggregates.history.shortfalls import find_shortfalls
from kcontroller_reports.inputs.read import find_sources, read_rows
from kcontroller_reports.report import check_output, write_report
from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.store import Store
from tests.docs.pages import ROOT
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.slow

CAMPAIGN = """
campaign = { name = "calm", duration_s = 2, seeds = "1..2" }
cluster.selectors.offline = { name = "demote", brokers = [0] }
topics = [{ name = "orders", replicas = [[1, 0, 2]] }]
faults = [{ kind = "pause", target = "node:2", at_s = 0.5, duration_s = 0.1 }]
thresholds = { max_recovery_ms = 5000 }
"""


@pytest.fixture(scope="module")
def shards(tmp_path_factory):
    project = tmp_path_factory.mktemp("shards")
    (project / "demote.py").write_text((ROOT / "docs/examples/demote/demote.py").read_text())
    (project / "calm.toml").write_text(CAMPAIGN)
    for shard in "12":
        options = ["--backend", "sim", "--plugin", "demote", "--shard", f"{shard}/2", "--out", shard]
        done = run_kcontroller("campaign", "run", "calm.toml", *options, cwd=project)
        assert done.returncode == 0, done.stdout + done.stderr
    return [project / "1", project / "2"]


def test_the_shards_together_never_used_a_plugin_and_a_limit(spark, shards):
    found = find_shortfalls(read_rows(spark, find_sources(spark, shards)).localCheckpoint())
    limit, selector = (shortfall.text for shortfall in found)
    assert "exercised the limit max_recovery_ms" in limit
    assert selector.startswith("no run called the selector demote")


@pytest.mark.exhaustive
def test_a_lost_shard_counts_although_the_store_has_it(spark, shards, tmp_path):
    Store.open(spark, Location.of(tmp_path / "store")).add(read_rows(spark, find_sources(spark, shards[1:])))
    out = tmp_path / "report"

    report = write_report(spark, find_sources(spark, shards[:1]), out, store=tmp_path / "store", everything=True)

    assert report.summary.total == 2
    assert [shortfall.lacking for shortfall in report.shortfalls] == [(("calm", 1),)]
    (error,) = ElementTree.parse(out / "junit.xml").iter("error")
    assert "nothing arrived from shard 2/2" in error.get("message")
    check_output(out)  # the next report recognises every file
