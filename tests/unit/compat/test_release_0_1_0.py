"""The kill modes and the plugin forms of release 0.1.0 still work, and have the effect that they had."""

import importlib
import json
import os
import shutil
import sys
from pathlib import Path
from random import Random  # noqa: TID251 - seeded

import pytest

from kcontroller_chaos import faults, invariants
from kcontroller_chaos.campaign import load_campaign
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.history import History
from pytest_kcontroller.errors import UsageError
from tests.tools.programs import run_kcontroller
from tests.tools.stored_releases.recording import released_file

DOCUMENTED = (
    "ghost.toml",
    "lazy_mutant.py",
    "chaos/kcontroller_chaos/faults/ghost_broker.py",
    "chaos/kcontroller_chaos/invariants/isr_not_empty.py",
)
CAMPAIGNS = Path(__file__).parents[3] / "chaos/campaigns"
STOP = """
[campaign]
name = "stop"
duration_s = 5

[[topics]]
name = "orders"
replication_factor = 3

[[faults]]
kind = "kill"
mode = "{mode}"
at_s = 0.5
"""
TWO_MODES = '''
"""slow: Delays a node."""
from dataclasses import dataclass
from typing import ClassVar
from kcontroller_chaos.faults import Fault

class Little:
    ends_session, claims, may_miss = False, (), False

class Much:
    ends_session, claims, may_miss = True, ("session",), False

@dataclass(frozen=True, slots=True, kw_only=True)
class Slow(Fault):
    kind: ClassVar[str] = "slow"
    modes: ClassVar = ("little", "much")
    mode_help: ClassVar = {"little": "a little", "much": "a lot"}
    work: ClassVar = {"much": Much, "little": Little}
    delay_ms: int = 5

    @classmethod
    def drawn(cls, draw, mode):
        return {"delay_ms": len(mode)}
'''
EMPTY_ISR = """
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.runtime.seams import Mutant, original, unchanged

SEAM = "controller.isr-without"

def without(isr, broker):
    left = tuple(r for r in isr if r != broker)
    if left == original(SEAM)(isr, broker):
        unchanged(SEAM)
    return left

@hookimpl
def kcontroller_mutants():
    replaced, breaks = ((SEAM, without),), ("isr-keeps-last-member",)
    return [Mutant(name="EMPTY-ISR", description="Empties the ISR.", source="ours", replacements=replaced, breaks=breaks)]
"""


@pytest.fixture(scope="module")
def data(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release")
    for path in DOCUMENTED:
        (folder / Path(path).name).write_text(released_file("0.1.0", path))
    (folder / "empty_isr_mutant.py").write_text(EMPTY_ISR)
    return folder


@pytest.fixture
def play(tmp_path, data):
    """Runs one simulated seed with warnings as errors. Returns the exit status and verdicts.json."""

    def run(campaign, *options):
        env = os.environ | {"PYTHONPATH": str(data), "PYTHONWARNINGS": "error", "PYTHONDONTWRITEBYTECODE": "1"}
        arguments = ("campaign", "run", campaign, "--backend", "sim", "--seeds", "1", "--out", tmp_path / "runs")
        ran = run_kcontroller(*arguments, *options, env=env)
        written = list(tmp_path.glob("runs/*/*/verdicts.json"))
        assert len(written) == 1, ran.stdout + ran.stderr
        return ran.returncode, json.loads(written[0].read_text())

    return run


def stop_campaign(folder, mode, more=""):
    path = folder / "stop.toml"
    path.write_text(STOP.format(mode=mode) + more)
    return path


@pytest.mark.parametrize("path", ["chaos/campaigns/explore.toml", "chaos/campaigns/mutants/KAFKA-14140.toml"])
def test_campaigns_with_kill_modes_load(path, tmp_path):
    (tmp_path / "campaign.toml").write_text(released_file("0.1.0", path))
    assert "graceful_stop" in load_campaign(tmp_path / "campaign.toml").fault_names


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "kind"), [("sigkill", "kill"), ("sigterm", "graceful_stop")])
def test_a_kill_mode_runs_as_its_current_fault(mode, kind, play, tmp_path):
    status, verdicts = play(stop_campaign(tmp_path, mode))
    assert (status, [fault["kind"] for fault in verdicts["faults"]]) == (0, [kind])


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["sigkill", "sigterm"])
@pytest.mark.parametrize("noop", ["kill:{}", "kill"])
def test_noop_fault_takes_a_kill_mode(mode, noop, play, tmp_path):
    status, _ = play(stop_campaign(tmp_path, mode), "--noop-fault", noop.format(mode))
    assert status == 6


@pytest.mark.slow
def test_the_chaos_fixture_takes_a_kill_mode(pytester):
    pytester.makepyfile("""
        def test_stop(kcluster, chaos):
            kcluster.wait_until_converged()
            with chaos.fault("kill", mode="sigterm") as stop:
                assert stop.observed()["status"] == 0
    """)
    pytester.runpytest_subprocess("--kc-backend=sim", "-W", "error", "-p", "no:asyncio").assert_outcomes(passed=1)


@pytest.mark.parametrize(("mode", "covered"), [("sigkill", ["kill"]), ("sigterm", ["kill", "graceful_stop"])])
def test_an_expected_failure_of_kill_covers_sigterm(mode, covered, tmp_path):
    known = '[[expected]]\ninvariant = "epochs-grow"\nfaults = ["kill"]\nreason = "known"\nuntil = 2099-01-01\n'
    campaign = load_campaign(stop_campaign(tmp_path, mode, known))
    assert [kind for entry in campaign.expected for kind in entry.faults] == covered


@pytest.mark.slow
def test_the_documented_fault_and_invariant_run_as_plugins(play, data):
    status, verdicts = play(data / "ghost.toml", "--plugin", "ghost_broker", "--plugin", "isr_not_empty")
    (fault,) = verdicts["faults"]
    (entry,) = [entry for entry in verdicts["invariants"] if entry["name"] == "isr-not-empty"]
    assert (status, fault["kind"], entry["verdict"]) == (0, "ghost_broker", "held")


@pytest.mark.slow
def test_the_documented_fault_is_not_observed_without_its_injection(play, data):
    status, _ = play(data / "ghost.toml", "--plugin", "ghost_broker", "--noop-fault", "ghost_broker")
    assert status == 6


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plugin", "mutant", "campaign", "violated"),
    [
        ("lazy_mutant", "TELL-NOBODY", "KAFKA-1188", "replicas-hosted-after-healing"),
        ("empty_isr_mutant", "EMPTY-ISR", "KAFKA-5083", "isr-keeps-last-member"),
    ],
)
def test_a_mutant_is_found(plugin, mutant, campaign, violated, play):
    status, verdicts = play(CAMPAIGNS / f"mutants/{campaign}.toml", "--plugin", plugin, "--mutant", mutant)
    assert status == 1
    assert violated in [entry["name"] for entry in verdicts["invariants"] if entry["verdict"] == "violated"]


@pytest.fixture
def in_checkout(tmp_path, data, monkeypatch):
    """Puts a module into one of our packages, as the docs of 0.1.0 told authors to."""
    added = []

    def add(package, name):
        shutil.copy(data / f"{name}.py", tmp_path)
        monkeypatch.setattr(package, "__path__", [*package.__path__, str(tmp_path)])
        importlib.invalidate_caches()
        added.append((package, name))

    yield add
    for package, name in added:
        sys.modules.pop(f"{package.__name__}.{name}", None)
        vars(package).pop(name, None)


@pytest.mark.parametrize(("isr", "verdict"), [([], "violated"), ([0], "held")])
def test_the_documented_invariant_is_found_in_the_package(isr, verdict, in_checkout):
    in_checkout(invariants, "isr_not_empty")
    data = json.dumps({"leader": 0, "isr": isr, "controller_epoch": 1})
    op = {"type": "set", "path": "/brokers/topics/orders/partitions/0/state", "data": data, "version": 1}
    txn = {"writer": "zookeeper", "seq": 0, "t_us": 0, "kind": "zk.txn", "zxid": 7, "session": "0x1", "ops": [op]}
    (entry,) = [entry for entry in invariants.check_all(History((txn,))) if entry["name"] == "isr-not-empty"]
    assert (entry["verdict"], entry["expected"]) == (verdict, "at least one replica in every ISR that is written")


def test_the_documented_fault_is_found_in_the_package(in_checkout, data):
    in_checkout(faults, "ghost_broker")
    (spec,) = load_campaign(data / "ghost.toml").faults
    assert (spec.fault.kind, spec.fault.parameters) == ("ghost_broker", {"broker": 77})


def test_modes_and_drawn_parameters_are_converted(pytester):
    pytester.makepyfile(two_modes=TWO_MODES)
    pytester.syspathinsert()
    kind = load_catalogue(["two_modes"]).kind("slow")
    assert (kind.summary, kind.mode_help) == ("Delays a node.", {"little": "a little", "much": "a lot"})
    assert [(one.ends_session, one.claims) for one in kind.classes] == [(False, ()), (True, ("session",))]
    assert kind.of("much").drawn(Random(1)).parameters == {"delay_ms": 4}


def test_an_incomplete_declaration_is_a_usage_error(pytester):
    pytester.makepyfile(incomplete=TWO_MODES.replace('"much": Much, ', ""))
    pytester.syspathinsert()
    with pytest.raises(UsageError, match=r"incomplete\.Slow cannot be used: KeyError\('much'\)"):
        load_catalogue(["incomplete"])
