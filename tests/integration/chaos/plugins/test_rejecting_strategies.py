"""The check and a campaign say so when a strategy places nothing."""

import sys

import pytest

from pytest_kcontroller.cli import main
from tests.tools.tiers import exhaustive

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

MODULE = "rejecting_plugins"
PLUGINS = """
from kcontroller_plugins import RankingStrategy
from pytest_kcontroller.hookspecs import hookimpl

class Forgets(RankingStrategy):
    name = "forgets"
    needs_config = True

    def allows(self, slot, broker):
        if "compact" in slot.request.config.get("cleanup.policy", ""):
            return True

class Refuses(Forgets):
    name = "refuses"

    def allows(self, slot, broker):
        return bool(super().allows(slot, broker))

@hookimpl
def kcontroller_assignment_strategies():
    return [Forgets, Refuses]
"""
ONLY_NONE = "every call of allows() returned None"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / f"{MODULE}.py").write_text(PLUGINS)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop(MODULE, None)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("name", "status", "verdict"), [("forgets", 4, "unknown"), exhaustive("refuses", 0, "held")])
def test_scenarios_without_a_placement(capsys, name, status, verdict):
    assert main(["plugins", "check", name, "--plugin", MODULE, "--scenarios"]) == status

    output = capsys.readouterr().out
    assert output.splitlines()[-1] == f"{verdict}: assignment strategy {name}; the scenarios placed nothing"
    assert "a real choice in 0 calls" in output
    assert output.count("rejected most requests") == 1
    assert (ONLY_NONE in output) == ("--rack-names" in output) == (verdict == "unknown")


@pytest.mark.exhaustive
def test_a_campaign_holds_with_a_note(capsys):
    options = ["--backend=sim", "--seeds=19", "--plugin", MODULE, "--assignment=forgets"]

    assert main(["campaign", "run", "builtin:plugins", *options]) == 0

    assert f"the assignment strategy forgets rejected most requests: 9 of 9; {ONLY_NONE}" in capsys.readouterr().out
