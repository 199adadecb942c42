"""`kcontroller plugins check` runs a contract."""

from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from tests.tools.tiers import exhaustive

PLUGIN = """
from kcontroller_plugins import builtin_strategy
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import LeaderChoice

class Mine:
    name = "mine"
    reasons = ("offline", "preferred")
    def __init__(self, min_isr=1):
        self.min_isr = min_isr
    def select(self, partition, reason):
        isr = [replica for replica in partition.isr if partition.brokers.live(replica)]
        return LeaderChoice(isr[0], isr) if len(isr) >= self.min_isr else None

class Striped(Mine):
    name = "striped"

@hookimpl
def kcontroller_leader_selectors():
    return [Mine, Striped]

class Blind:
    name = "blind"
    def assign(self, request, draw):
        return builtin_strategy("striped").assign(request, draw)

@hookimpl
def kcontroller_assignment_strategies():
    return [Blind]
"""
CHECK = ["plugins", "check", "--plugin", "kct_checked"]


@pytest.fixture(autouse=True)
def plugin(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "kct_checked.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.chdir(tmp_path)


@pytest.mark.exhaustive
def test_a_correct_selector_passes_for_its_reasons(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*CHECK, "mine", "--waive", "unclean-election"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0] == "leader selector mine for offline, preferred:"
    assert lines[-1].startswith("0 of 13 rules failed on ")
    assert not (tmp_path / ".hypothesis").exists()


@pytest.mark.slow
def test_a_broken_rule_exits_with_1(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*CHECK, "mine", "--reason", "offline", "--option", "min_isr=2"]) == 1
    output = capsys.readouterr().out
    assert "  availability           FAILED  " in output
    assert "  unclean-election       FAILED  " in output
    assert "partition_view(replicas=[0], isr=[0], leader=-1, reason='offline')" in output


@pytest.mark.exhaustive
@pytest.mark.parametrize("option", ["--rack-names=a,b,c", exhaustive("--racks=spread")])
def test_a_strategy_can_be_required_to_use_racks(option: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*CHECK, "blind", option, "--balanced"]) == 1
    output = capsys.readouterr().out
    assert "  racks                  FAILED  " in output
    assert "  leader-balance         passed  " in output


@pytest.mark.exhaustive
@pytest.mark.parametrize("arguments", [["blind"], ["striped", "--kind=strategy", "--rack-names=a,b"]])
def test_a_strategy_may_ignore_racks_that_are_not_named_or_are_waived(arguments: list[str]) -> None:
    assert main([*CHECK, *arguments]) == 0


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["mien"], "unknown selector or strategy 'mien'\n  -> did you mean `mine`?"),
        (["uninstalled"], "pip install -e ."),
        (["striped"], "choose one with --kind"),
        (["mine", "--reason", "ofline"], "--reason: unknown election reason 'ofline'"),
        (["mine", "--reason", "reassigned"], "does not serve the reason reassigned"),
        (["mine", "--option", "weight=1"], "rejected its options"),
        (["mine", "--balanced"], "--balanced does not apply to the selector 'mine'"),
        (["rack-aware", "--reason", "offline"], "--reason does not apply to the strategy 'rack-aware'"),
    ],
)
def test_rejects_invalid_arguments(arguments: list[str], message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*CHECK, *arguments]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.exhaustive
def test_a_lenient_check_with_ranges_of_brokers(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*CHECK, "mine", "--reason", "offline", "--brokers", "1001-1003,1007", "--no-strict-policies"]) == 0
    output = capsys.readouterr().out
    assert "brokers used: 1001, 1002, 1003, 1007" in output
    assert "; noted: unclean-election" in output
