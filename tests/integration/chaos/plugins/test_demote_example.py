"""The selector of Getting started applies to all elections, and its campaign fails if it demotes no broker."""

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
SECTIONS = (EXAMPLE / "demote.toml").read_text().split("\n\n")
WITHOUT_PRODUCER = "\n\n".join(section for section in SECTIONS if 'kind = "produce"' not in section)
"""The producer takes most of a simulated run's time."""
CAMPAIGN = WITHOUT_PRODUCER.replace("[[topics]]", "[thresholds]\nchoices_differed = 1\n\n[[topics]]")
OPTION = ", brokers = [0]"
IGNORING = CODE.replace("return broker in self.demoted", "return False")
LEADER_LEAVES = """
import pytest

pytestmark = pytest.mark.kcontroller(selectors={"offline": "noop"})

@pytest.mark.kcontroller(selectors={"all": {"name": "demote", "brokers": [0]}})
@pytest.mark.parametrize("action", ["kill", "stop", "reassign"])
def test_broker_0_does_not_lead(kcluster, action):
    kcluster.create_topic("orders", assignment={0: [0, 1, 2]})
    assert kcluster.leader("orders") == 1
    if action == "reassign":
        kcluster.reassign("orders", 0, [0, 2])
    else:
        getattr(kcluster, action)(1)
    kcluster.wait_until_converged()
    assert kcluster.leader("orders") == 2
    kcluster.check()
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs one seed, and returns the exit status and verdicts.json."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)

    def run_campaign(campaign=CAMPAIGN, code=CODE, flags=()):
        Path("demote.py").write_text(code)
        Path("demote.toml").write_text(campaign)
        status = main(["campaign", "run", "demote.toml", "--backend=sim", "--plugin=demote", "--seeds=1", *flags])
        return status, json.loads((last_run() / "verdicts.json").read_text())

    yield run_campaign
    sys.modules.pop("demote", None)


def last_run():
    return max(Path("runs/demote").glob("*-seed-1*"))


def requiring(count):
    return CAMPAIGN.replace("choices_differed = 1", f"choices_differed = {count}")


def test_the_demoted_broker_does_not_lead_however_the_leader_leaves(tmp_path):
    (tmp_path / "conftest.py").write_text(CODE)
    (tmp_path / "test_it.py").write_text(LEADER_LEAVES)
    ran = run_pytest("-q", "--kc-backend=sim", cwd=tmp_path)
    assert ran.returncode == 0, ran.stdout
    assert ran.stdout.splitlines()[1:-1] == [
        "kcontroller: selector demote (controlled_shutdown, offline, preferred, reassigned): 6 calls, "
        '6 differed from the built-in rule; options {"brokers": [0]}'
    ]


def test_reasons_that_did_not_occur_cause_no_warning(run, capsys):
    status, verdicts = run()
    assert status == ExitCode.OK
    assert sorted(entry["calls"] > 0 for entry in verdicts["plugin_calls"]) == [False, False, True, True]
    (line,) = (line for line in capsys.readouterr().out.splitlines() if line.startswith(" "))
    assert "selector demote (offline, preferred): " in line


@pytest.mark.exhaustive
def test_a_named_reason_that_did_not_occur_keeps_its_warning(run, capsys):
    named = "reassigned=demote:brokers=[0]"
    run(flags=["--selector", named])
    output = capsys.readouterr().out
    assert "selector demote (reassigned): never exercised, 0 calls" in output
    assert "controlled_shutdown" not in output

    variants = ["--a", "selectors.all=offline", "--b", f"selectors.{named}"]
    main(["compare", "demote.toml", "--plugin=demote", "--seeds=1", "--jobs=1", *variants])
    output = capsys.readouterr().out
    assert "B never called demote for reassigned elections" in output
    assert output.count("never called") == 1


@pytest.mark.exhaustive
def test_pytest_shows_a_named_reason_that_did_not_occur(tmp_path):
    (tmp_path / "conftest.py").write_text(CODE)
    named = '"reassigned": {"name": "demote", "brokers": [0]}, "all"'
    (tmp_path / "test_it.py").write_text(LEADER_LEAVES.replace('"all"', named))
    output = run_pytest("-q", "--kc-backend=sim", "-k", "kill", cwd=tmp_path).stdout
    assert "selector demote (reassigned): 0 calls" in output
    assert "controlled_shutdown" not in output


def test_a_replay_does_not_restore_the_selector_that_a_flag_replaced(run):
    run(code=IGNORING, flags=["--selector", "all=offline"])
    assert main(["replay", str(last_run())]) == ExitCode.OK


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
def test_the_threshold_without_a_selector_fails_the_command_but_not_its_run(run):
    status, verdicts = run(CAMPAIGN.replace("selectors.", "# selectors."))
    assert (status, verdicts["overall"], verdicts["plugin_calls"]) == (ExitCode.UNKNOWN, "held", [])


@pytest.mark.slow
def test_a_replay_keeps_the_threshold(run):
    run(CAMPAIGN.replace(OPTION, ""))
    assert main(["replay", str(last_run())]) == ExitCode.UNKNOWN


@pytest.mark.exhaustive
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
