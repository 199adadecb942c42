"""The campaign of Getting started fails if its selector demotes no broker."""

import json
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import ExitCode
from tests.tools.programs import run_pytest

pytestmark = pytest.mark.simulated

EXAMPLE = Path(__file__).parents[4] / "docs/examples/demote"
CODE = (EXAMPLE / "demote.py").read_text()
CAMPAIGN = (EXAMPLE / "demote.toml").read_text()
OPTION = ", brokers = [0]"
IGNORING = CODE.replace("return broker in self.demoted", "return False")


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs one seed, and returns the exit status and verdicts.json."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)

    def run_campaign(campaign=CAMPAIGN, code=CODE):
        Path("demote.py").write_text(code)
        Path("demote.toml").write_text(campaign)
        status = main(["campaign", "run", "demote.toml", "--backend=sim", "--plugin=demote", "--seeds=1"])
        return status, json.loads((last_run() / "verdicts.json").read_text())

    yield run_campaign
    sys.modules.pop("demote", None)


def last_run():
    return max(Path("runs/demote").glob("*-seed-1*"))


def requiring(count):
    return CAMPAIGN.replace("choices_differed = 1", f"choices_differed = {count}")


def test_code_that_ignores_the_option_breaks_its_own_rule(run):
    status, verdicts = run(code=IGNORING)
    assert status == ExitCode.VIOLATED
    assert "a demoted broker leads" in verdicts["parts"]["invariants"]["detail"]


@pytest.mark.parametrize(
    "option", ["", *(pytest.param(f", brokers = {brokers}", marks=pytest.mark.slow) for brokers in ([], [7]))]
)
def test_an_option_without_effect_makes_the_run_unknown(run, option, capsys):
    status, _ = run(CAMPAIGN.replace(OPTION, option))
    assert status == ExitCode.UNKNOWN
    assert "0 of the choices of demote differed from the built-in rule's" in capsys.readouterr().out


@pytest.mark.slow
def test_the_threshold_is_a_minimum_over_all_reasons(run):
    _, verdicts = run()
    differed = sum(entry["differed"] for entry in verdicts["plugin_calls"])
    assert run(requiring(differed))[0] == ExitCode.OK
    assert run(requiring(differed + 1))[0] == ExitCode.UNKNOWN


@pytest.mark.slow
def test_the_threshold_does_not_apply_without_a_selector(run):
    status, verdicts = run(CAMPAIGN.replace("selectors.", "# selectors."))
    assert (status, verdicts["plugin_calls"]) == (ExitCode.OK, [])


@pytest.mark.slow
def test_a_replay_keeps_the_threshold(run):
    run(CAMPAIGN.replace(OPTION, ""))
    assert main(["replay", str(last_run())]) == ExitCode.UNKNOWN


@pytest.mark.slow
def test_a_shrunk_failure_passes_after_its_fix_whatever_the_threshold(run, tmp_path):
    run(requiring(1000), IGNORING)
    main(["shrink", str(last_run())])
    (test,) = tmp_path.glob("test_*.py")
    assert run_pytest(test.name, cwd=tmp_path).returncode == 1

    Path("demote.py").write_text(CODE)
    fixed = run_pytest(test.name, cwd=tmp_path)
    assert fixed.returncode == 0, fixed.stdout
    (shrunk,) = (file for file in tmp_path.rglob("*.toml") if "minimised" in file.read_text().partition("\n")[0])
    assert "choices_differed" not in shrunk.read_text()
