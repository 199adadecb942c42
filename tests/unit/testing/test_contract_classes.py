"""The contract classes in a user's project."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.errors import MissingExtraError
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.testing.checking import check
from pytest_kcontroller.testing.progress import Progress
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.selector_rules import SelectorRules
from tests.tools.programs import run_pytest
from tests.tools.tiers import exhaustive

OFFLINE = SelectorRules((ElectionReason.OFFLINE,))
TESTS = """
from pytest_kcontroller.model.election import LeaderChoice
from pytest_kcontroller.testing import AssignmentStrategyContract, LeaderSelectorContract

class Mine:
    name = "mine"
    reasons = ("offline",)
    kcontroller_waive = ["unclean-election"]
    def __init__(self, min_isr):
        self.min_isr = min_isr
    def select(self, partition, reason):
        isr = [replica for replica in partition.isr if partition.brokers.live(replica)]
        return LeaderChoice(isr[0], isr) if len(isr) >= self.min_isr else None

class TestMine(LeaderSelectorContract):
    selector = Mine
    options = {"min_isr": 2}

class TestWithoutOptions(LeaderSelectorContract):
    selector = Mine

class TestWithoutStrategy(AssignmentStrategyContract):
    pass

def local():
    class Local(Mine): pass
    return Local

class TestLocal(LeaderSelectorContract):
    selector = local()
"""


@pytest.mark.slow
@pytest.mark.parametrize("mode", [exhaustive("prepend"), "importlib"])
def test_each_rule_is_a_test_and_the_project_stays_clean(mode: str, tmp_path: Path) -> None:
    (tmp_path / "checks").mkdir()
    (tmp_path / "checks/test_mine.py").write_text(TESTS)
    ran = run_pytest("-v", "-p", "no:cacheprovider", f"--import-mode={mode}", cwd=tmp_path)
    assert "TestMine::test_rule[availability] FAILED" in ran.stdout
    assert " 9 passed" in ran.stdout
    assert "input   selector.select(partition_view(replicas=[0], isr=[0], leader=-1," in ran.stdout
    assert "cannot be created in a new process: TypeError: Mine.__init__() missing 1 required" in ran.stdout
    assert "write `strategy = YourClass` in the test class" in ran.stdout
    assert "define the class at the top level of a module" in ran.stdout
    assert [path.name for path in tmp_path.iterdir()] == ["checks"]


@pytest.mark.exhaustive
def test_a_test_module_can_import_helpers_that_are_not_on_the_path(tmp_path: Path) -> None:
    (tmp_path / "checks/tools").mkdir(parents=True)
    (tmp_path / "checks/conftest.py").write_text("")
    (tmp_path / "checks/tools/helper.py").write_text("")
    (tmp_path / "checks/test_mine.py").write_text("import checks.tools.helper\n" + TESTS)
    command = [sys.executable, "-P", "-m", "pytest", "--import-mode=importlib", "checks/test_mine.py::TestMine"]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "1 failed, 9 passed" in ran.stdout, ran.stdout


def test_without_hypothesis_the_error_names_the_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "hypothesis", None)
    with pytest.raises(MissingExtraError, match=r"needs the extra \[testing\]"):
        check(Recipe.of(OfflineSelector, {}), OFFLINE, 1)


@pytest.mark.slow
def test_the_builders_do_not_need_hypothesis() -> None:
    program = "import sys, pytest_kcontroller.testing; sys.exit('hypothesis' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


def test_only_time_inside_calls_counts(tmp_path: Path) -> None:
    progress = Progress(tmp_path / "progress")
    assert progress.calls.timed({"seed": 1}, 10, lambda: progress.calls.used_s(1e9)) > 1e8
    assert progress.calls.used_s(1e9) < 1
    assert progress.case() == {"seed": 1}


class Starved(OfflineSelector):
    """Shares one CPU with a busy process for much longer than the time limit, while it gets almost no CPU time."""

    starved = False

    def select(self, partition, reason):
        if not Starved.starved:
            Starved.starved = True
            os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
            if (rival := os.fork()) == 0:
                sum(range(100_000_000))
                os._exit(0)
            os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
            while os.waitpid(rival, os.WNOHANG) == (0, 0):
                os.sched_yield()
        return super().select(partition, reason)


@pytest.mark.slow
def test_waiting_for_a_cpu_does_not_count() -> None:
    assert not check(Recipe.of(Starved, {}), OFFLINE, 0.3).violations
