"""Node ids as the keys of a witness do not make equal runs differ, although JSON turns them into strings."""

import json
from pathlib import Path

import pytest

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import RunSpec, RunSummary
from kcontroller_chaos.search.hunting import fingerprint
from pytest_kcontroller.cli import main

pytestmark = pytest.mark.simulated

PLUGIN = """
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.hookspecs import hookimpl

class ByNode(Invariant):
    name = "by-node"
    kind = SAFETY
    expected = "equal epochs"
    source = "this test"

    def check(self, history):
        return Verdict.violated(1, seen="two epochs", where="the end", witness={"epochs": {2: 1, 10: 2}})

@hookimpl
def kcontroller_invariants():
    return [ByNode]
"""


def run_with(witness):
    details = {"invariants": [{"seen": "", "witness": witness}], "elections": [], "recovery": []}
    return RunSummary(spec=RunSpec(campaign=""), verdict=Outcome.VIOLATED, details=details)


@pytest.mark.parametrize("witness", [{2: "a", 10: "b"}, {"nodes": [{10: (1,), 2: (), "other": 0, None: 0}]}])
def test_fingerprint_survives_json(witness):
    run = run_with(witness)
    assert fingerprint(run) == fingerprint(RunSummary.from_json(run.to_json()))


def test_another_witness_has_another_fingerprint():
    assert fingerprint(run_with({2: "a", 10: "b"})) != fingerprint(run_with({2: "b", 10: "a"}))


@pytest.mark.exhaustive
def test_finding_is_shrunk_replayed_and_compared(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("by_node.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    campaign = ["builtin:mutants/KAFKA-5083", "--plugin", "by_node"]

    assert main(["hunt", *campaign, "--json"]) == 1
    hunt = json.loads(capsys.readouterr().out)
    assert Path(hunt["shrunk"]["test"]).exists()

    assert main(["replay", hunt["runs"][0]["directory"], "--json"]) == 1
    replay = json.loads(capsys.readouterr().out)
    assert replay["came_back"] == 1
    assert replay["differences"] == []

    assert main(["compare", *campaign, "--b", "selectors.offline=least-loaded", "--seeds", "1", "--jobs", "1"]) == 1
