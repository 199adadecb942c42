"""A plugin's own rule and waivers in the contract, and the policy rules that only get a note without `strict_policies`."""

import pytest

from tests.tools.programs import run_pytest

pytestmark = pytest.mark.slow

SELECTORS = """
from pytest_kcontroller.model.election import LeaderChoice
from pytest_kcontroller.testing import LeaderSelectorContract

class CleanOnly:
    name = "mine"
    reasons = ("offline",)
    def select(self, partition, reason):
        isr = [replica for replica in partition.isr if partition.brokers.live(replica)]
        return LeaderChoice(isr[0], isr) if isr else None

class OnPurpose(CleanOnly):
    def __init__(self):
        self.kcontroller_waive = ["unclean-election"]
    def kcontroller_check(self, partition, reason, choice):
        assert choice is None or choice.leader != 2, "broker 2 leads"

class Swings:
    name = "swings"
    reasons = ("preferred",)
    def select(self, partition, reason):
        live = [replica for replica in partition.isr if partition.brokers.live(replica)]
        return LeaderChoice(min(live, key=partition.brokers.leaders), partition.isr) if live else None

class TestNoted(LeaderSelectorContract):
    selector = CleanOnly
    strict_policies = False

class TestDeclared(LeaderSelectorContract):
    selector = OnPurpose

class TestSwings(LeaderSelectorContract):
    selector = Swings
"""
STRATEGIES = """
from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.testing import AssignmentStrategyContract

class NewTopicsOnly(RackAwareStrategy):
    def assign(self, request, draw):
        return (StripedStrategy() if request.existing else super()).assign(request, draw)
    def kcontroller_check(self, request, placement):
        return len(placement) == request.partitions

class RuleOfTheInstance(StripedStrategy):
    kcontroller_waive = ()
    def __init__(self):
        self.kcontroller_check = lambda request, placement: False

class TestSometimes(AssignmentStrategyContract):
    strategy = NewTopicsOnly

class TestNever(AssignmentStrategyContract):
    strategy = RuleOfTheInstance
"""


def test_selectors(tmp_path):
    (tmp_path / "test_mine.py").write_text(SELECTORS)
    output = run_pytest("-v", "-rs", "-Werror", "-pno:asyncio", cwd=tmp_path).stdout
    assert " 2 failed, " in output
    assert "TestDeclared::test_rule[own-rule] FAILED" in output and "own-rule: broker 2 leads" in output
    assert "TestSwings::test_rule[settled-preference] FAILED" in output
    assert "unclean-election: waived" in output and "unclean-election: noted" in output
    (note,) = [line for line in output.splitlines() if line.startswith("kcontroller: ")]
    assert "TestNoted::test_rule[unclean-election]: unclean-election: no leader is elected" in note


@pytest.mark.exhaustive
def test_strategies(tmp_path):
    (tmp_path / "test_mine.py").write_text(STRATEGIES)
    output = run_pytest("-v", "-rs", cwd=tmp_path).stdout
    assert " 2 failed, " in output
    assert (
        "TestNever::test_rule[exceptions] FAILED" in output and "own-rule: kcontroller_check returned False" in output
    )
    assert "TestSometimes::test_rule[consistent-racks] FAILED" in output
    assert "TestSometimes::test_rule[own-rule] PASSED" in output
    assert "consistent-racks: never exercised" in output
