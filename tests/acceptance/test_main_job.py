"""The product's main job, on real parts and with the files that a newcomer uses. No test here can be skipped."""

import json
import os
import shutil

import pytest

from tests.docs.pages import ROOT, blocks
from tests.tools.campaign_command import only_run, verdicts
from tests.tools.programs import run_kcontroller, run_pytest


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """A directory with the selector and the campaign of `make demo`."""
    return shutil.copytree(ROOT / "docs/examples/demote", tmp_path_factory.mktemp("demo") / "project")


def kcontroller(project, command):
    ran = run_kcontroller(*command.split(), cwd=project, env=os.environ | {"PYTHONPATH": str(project)})
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


@pytest.fixture(scope="module")
def run(project):
    kcontroller(project, "campaign run demote.toml --plugin demote --backend process --seeds 1")
    return only_run(project / "runs")


def test_the_readmes_selector_decides_in_a_failover_on_a_real_zookeeper(tmp_path):
    _service, _drill, *files, console = blocks(ROOT / "README.md")
    for file in files:
        (tmp_path / file.title).write_text(file.text)
    ran = run_pytest("test_failover.py", "--kc-backend=process", cwd=tmp_path)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "1 passed" in ran.stdout
    _command, selector_calls, _duration = console.text.splitlines()
    assert selector_calls in ran.stdout


def test_a_selector_holds_under_a_session_expiry_and_a_partition(run):
    result = verdicts(run)
    assert result["overall"] == "held"
    assert [fault["kind"] for fault in result["faults"] if fault["observed_us"]] == ["session_expiry", "partition"]
    assert len(result["elections"]) > 1
    assert {entry["reason"] for entry in result["plugin_calls"] if entry["calls"]} == {"offline", "preferred"}


def test_the_producer_measures_an_outage_and_loses_nothing(run):
    figures = verdicts(run)["figures"]
    assert figures["longest_outage_s"] > 1
    assert figures["records_acknowledged"] > 0
    assert figures["records_lost"] == 0


def test_spark_reports_that_run(project, run):
    assert "1 of 1 run held" in kcontroller(project, "report runs -o report")
    summary = json.loads((project / "report/summary.json").read_text())
    assert [(result["run"], result["verdict"]) for result in summary["results"]] == [(run.name, "held")]
    assert "selector demote (offline)" in (project / "report/report.html").read_text()
    assert (project / "report/tables/faults.parquet").read_bytes().startswith(b"PAR1")


def test_the_selector_keeps_its_contract(project):
    output = kcontroller(project, "plugins check demote:brokers=[0] --plugin demote --reason offline --json")
    passed = {rule["name"] for rule in json.loads(output)["rules"] if rule["verdict"] == "passed"}
    assert {"safety", "availability", "own-rule"} <= passed
